package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// Declares reports whether a request type declares a resource, and whether that belongs to one team.
func Declares(key kmsg.Key) (declared, owned bool) {
	return resources[key] != undeclared, resources[key] != clusterResource
}
