package repotest_test

import (
	"encoding/json"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// requirements returns the version of each module that a go.mod file requires.
func requirements(t *testing.T, file string) map[string]string {
	output, err := exec.CommandContext(t.Context(), "go", "mod", "edit", "-json", file).Output()
	require.NoError(t, err)

	var module struct {
		Require []struct{ Path, Version string }
	}
	require.NoError(t, json.Unmarshal(output, &module))
	require.NotEmpty(t, module.Require)

	versions := map[string]string{}
	for _, required := range module.Require {
		versions[required.Path] = required.Version
	}
	return versions
}

// With another version, the system tests would compile the product a second time, and not test what is released.
func TestTheSystemTestsUseTheProductsDependencies(t *testing.T) {
	t.Parallel()
	product := requirements(t, "go.mod")
	for module, version := range requirements(t, "test/go.mod") {
		if want, isShared := product[module]; isShared {
			assert.Equal(t, want, version, "require one version of %s in go.mod and test/go.mod", module)
		}
	}
}
