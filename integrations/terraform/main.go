// Command terraform-provider-sloth manages clusters by running `sloth --output json`.
package main

import (
	"context"
	"log"

	"github.com/hashicorp/terraform-plugin-framework/provider"
	"github.com/hashicorp/terraform-plugin-framework/providerserver"
)

func main() {
	create := func() provider.Provider { return slothProvider{} }
	if err := providerserver.Serve(context.Background(), create, providerserver.ServeOpts{Address: "sloth.dev/sloth/sloth"}); err != nil {
		log.Fatal(err)
	}
}
