package api

import (
	"maps"
	"net/http"
	"slices"
	"testing"

	"waggle/feature/admin"

	"github.com/stretchr/testify/require"
)

func TestEveryRouteOfATenantDeclaresItsResource(t *testing.T) {
	s, _, err := withAllFeatures()
	require.NoError(t, err)
	reader := new(admin.Reader)
	s.parts.DeadLetters, s.parts.Messages = reader, reader
	s.parts.Activity = struct{ ActivityReader }{}
	declared := slices.Sorted(maps.Keys(routeResources))

	for _, r := range s.routes() {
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
