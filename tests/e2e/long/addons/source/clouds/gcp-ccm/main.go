// Google's provider in Kubernetes' generic controller manager. Upstream's own command is in no released Go module.
package main

import (
	"log"

	cloudprovider "k8s.io/cloud-provider"
	_ "k8s.io/cloud-provider-gcp/providers/gce"
	"k8s.io/cloud-provider/app"
	"k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/names"
	"k8s.io/cloud-provider/options"
	"k8s.io/component-base/cli/flag"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func provider(given *config.CompletedConfig) cloudprovider.Interface {
	wanted := given.ComponentConfig.KubeCloudShared.CloudProvider
	return must(cloudprovider.InitCloudProvider(wanted.Name, wanted.CloudConfigFile))
}

func main() {
	defaults, controllers := must(options.NewCloudControllerManagerOptions()), app.DefaultInitFuncConstructors
	log.Fatal(app.NewCloudControllerManagerCommand(
		defaults, provider, controllers, names.CCMControllerAliases(), flag.NamedFlagSets{}, make(chan struct{}),
	).Execute())
}
