// csi-call SOCKET METHOD JSON makes one call of a CSI driver's controller service, as Kubernetes' sidecars do.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	service := new(csi.Volume).ProtoReflect().Descriptor().ParentFile().Services().ByName("Controller")
	method := service.Methods().ByName(protoreflect.Name(os.Args[2]))
	request, answer := dynamicpb.NewMessage(method.Input()), dynamicpb.NewMessage(method.Output())
	check(protojson.Unmarshal([]byte(os.Args[3]), request))
	driver, err := grpc.NewClient("unix://"+os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(err)
	check(driver.Invoke(context.Background(), "/csi.v1.Controller/"+os.Args[2], request, answer, grpc.WaitForReady(true)))
	fmt.Println(protojson.Format(answer))
}
