package api

import (
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryRouteOfATenantDeclaresItsResource(t *testing.T) {
	s, _, err := withAllFeatures()
	require.NoError(t, err)
	declared := slices.Sorted(maps.Keys(routeResources))

	for _, r := range slices.Concat(s.routes(), s.activityRoutes(), s.deadLetterRoutes(), s.messageByIDRoutes()) {
		for method := range r.methods {
			operation := method + " " + r.pattern
			switch {
			case method == http.MethodHead, r.neutral:
			case r.scoped:
				require.True(t, slices.Contains(declared, operation), "add %s to routeResources", operation)
			default:
				require.Nil(t, routeResources[operation], "%s is cluster-wide", operation)
			}
		}
	}
}
