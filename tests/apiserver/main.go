// The control plane that the tests talk to: the real one, built from its own module.
// It is the API server, or with "controllers" as its first word the controller manager: the two share most of their code.
package main

import (
	"os"

	"k8s.io/component-base/cli"
	apiserver "k8s.io/kubernetes/cmd/kube-apiserver/app"
	controllers "k8s.io/kubernetes/cmd/kube-controller-manager/app"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "controllers" {
		command := controllers.NewControllerManagerCommand()
		command.SetArgs(os.Args[2:])
		os.Exit(cli.Run(command))
	}
	os.Exit(cli.Run(apiserver.NewAPIServerCommand()))
}
