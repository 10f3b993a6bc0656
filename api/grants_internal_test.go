package api

import (
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryRouteOfATenantDeclaresItsResource(t *testing.T) {
	declared := slices.Sorted(maps.Keys(routeResources))

	for _, r := range setup(t).handlers().routes() {
		for method := range r.Methods {
			operation := method + " " + r.Pattern
			switch {
			case method == http.MethodHead, r.Neutral:
			case r.Scoped:
				require.True(t, slices.Contains(declared, operation), "add %s to routeResources", operation)
			default:
				require.Nil(t, routeResources[operation], "%s is cluster-wide", operation)
			}
		}
	}
}
