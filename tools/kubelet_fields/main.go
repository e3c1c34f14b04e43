// Prints the JSON Schema of KubeletConfiguration, from the Go types that the kubelet itself reads it into.
package main

import (
	"encoding/json"
	"math"
	"os"
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	kubelet "k8s.io/kubelet/config/v1beta1"
)

type object = map[string]any

// Types whose JSON is written by hand in Go.
var byHand = map[reflect.Type]object{
	// time.ParseDuration
	reflect.TypeOf(metav1.Duration{}):    {"type": "string", "pattern": `^[-+]?([0-9]+(\.[0-9]*)?(ns|us|µs|ms|s|m|h))+$|^0$`, "x-rule": "a duration such as `90s`"},
	reflect.TypeOf(metav1.Time{}):        {"type": "string"},
	reflect.TypeOf(resource.Quantity{}):  {"type": []string{"string", "number"}},
	reflect.TypeOf(intstr.IntOrString{}): {"type": []string{"string", "integer"}},
}

var unmarshaler = reflect.TypeFor[json.Unmarshaler]()

func schema(of reflect.Type) object {
	if known, ok := byHand[of]; ok {
		return known
	}
	if reflect.PointerTo(of).Implements(unmarshaler) {
		return object{} // it reads JSON by itself: anything
	}
	switch of.Kind() {
	case reflect.Pointer:
		return schema(of.Elem())
	case reflect.Struct:
		fields := object{}
		add(of, fields)
		return object{"type": "object", "additionalProperties": false, "properties": fields}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": schema(of.Elem())}
	case reflect.Slice:
		if of.Elem().Kind() == reflect.Uint8 {
			return object{"type": "string"}
		}
		return object{"type": "array", "items": schema(of.Elem())}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.String:
		return object{"type": "string"}
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	}
	if of.Kind() == reflect.Int32 {
		return object{"type": "integer", "minimum": math.MinInt32, "maximum": math.MaxInt32}
	}
	return object{"type": "integer"}
}

func add(of reflect.Type, fields object) {
	for i := range of.NumField() {
		field := of.Field(i)
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if strings.Contains(options, "inline") || field.Anonymous && name == "" {
			add(field.Type, fields)
		} else if name != "-" && name != "" {
			fields[name] = schema(field.Type)
		}
	}
}

func main() {
	json.NewEncoder(os.Stdout).Encode(schema(reflect.TypeOf(kubelet.KubeletConfiguration{})))
}
