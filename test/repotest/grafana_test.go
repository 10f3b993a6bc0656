package repotest_test

import (
	"encoding/json"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/cog/variants"
	grafana "github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/datasource"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/table"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// composeService is what this test reads of deploy/compose/observability.yml.
type composeService struct {
	Environment map[string]string
	Volumes     []string
	Ports       []string
}

// hostPath says where the file or folder that a container sees under a path is in this repository.
func (s composeService) hostPath(t require.TestingT, inside string) string {
	for _, volume := range s.Volumes {
		parts := strings.Split(volume, ":")
		if rest, found := strings.CutPrefix(inside+"/", parts[1]+"/"); found && strings.HasPrefix(parts[0], "./") {
			return filepath.Join(parts[0], rest)
		}
	}
	require.Fail(t, "nothing of this repository is mounted at "+inside)
	return ""
}

// Grafana itself only says in its log that it has found nothing.
func TestGrafanaFindsDashboardAndPrometheus(t *testing.T) {
	t.Parallel()
	var overlay struct{ Services map[string]composeService }
	readYAML(t, "deploy/compose/observability.yml", &overlay)
	grafana := overlay.Services["grafana"]
	provisioning := grafana.hostPath(t, "/etc/grafana/provisioning")

	var dashboards struct {
		Providers []struct {
			Type    string
			Options struct{ Path string }
		}
	}
	readYAML(t, filepath.Join(provisioning, "dashboards", "waggle.yml"), &dashboards)
	require.Len(t, dashboards.Providers, 1)
	require.Equal(t, "file", dashboards.Providers[0].Type)
	folder := dashboards.Providers[0].Options.Path
	require.Equal(t, filepath.FromSlash(dashboardFile), filepath.Join(grafana.hostPath(t, folder), path.Base(dashboardFile)))
	_, err := os.Stat(grafana.hostPath(t, grafana.Environment["GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH"]))
	require.NoError(t, err)

	var sources struct{ Datasources []struct{ Type, URL string } }
	readYAML(t, filepath.Join(provisioning, "datasources", "prometheus.yml"), &sources)
	require.Len(t, sources.Datasources, 1)
	require.Equal(t, "prometheus", sources.Datasources[0].Type)
	address, err := url.Parse(sources.Datasources[0].URL)
	require.NoError(t, err)
	require.Contains(t, overlay.Services, address.Hostname())
	require.Len(t, overlay.Services[address.Hostname()].Ports, 1)
	require.True(t, strings.HasSuffix(overlay.Services[address.Hostname()].Ports[0], ":"+address.Port()), "Prometheus listens on another port")
}

// registerGrafanaPlugins returns the panel types whose options are now checked. It leaves out the SDK's other plugins,
// which take most of a minute to compile.
func registerGrafanaPlugins() []string {
	runtime := cog.NewRuntime()
	runtime.RegisterDataqueryVariant(prometheus.VariantConfig())
	runtime.RegisterDataqueryVariant(datasource.VariantConfig())

	types := []string{"row"} // it has no options
	panels := []variants.PanelcfgConfig{stat.VariantConfig(), table.VariantConfig(), timeseries.VariantConfig()}
	for _, panel := range panels {
		runtime.RegisterPanelcfgVariant(panel)
		types = append(types, panel.Identifier)
	}
	return types
}

// Grafana passes over what it does not know: a misspelt setting only leaves a panel that looks otherwise than it was meant.
func TestGrafanaKnowsEachFieldOfTheDashboard(t *testing.T) {
	t.Parallel()
	panelTypes := registerGrafanaPlugins()
	text := []byte(readFile(t, dashboardFile))
	// What is returned is a list of errors, never nil.
	//lint:ignore SA1019 Grafana reads files of this schema, and its newer one is for other calls.
	assert.Empty(t, new(grafana.Dashboard).UnmarshalJSONStrict(text))

	// That lets pass what it finds in fieldConfig, and in a query that does not say what kind of data source it is for.
	var parts struct {
		Panels []struct {
			Title, Type string
			FieldConfig json.RawMessage
			Targets     []json.RawMessage
		}
	}
	require.NoError(t, json.Unmarshal(text, &parts))
	for _, panel := range parts.Panels {
		assert.Contains(t, panelTypes, panel.Type, "add the plugin of %q to registerGrafanaPlugins", panel.Title)
		assert.Empty(t, new(grafana.FieldConfigSource).UnmarshalJSONStrict(panel.FieldConfig), panel.Title)
		for _, query := range panel.Targets {
			assert.Empty(t, new(prometheus.Dataquery).UnmarshalJSONStrict(query), panel.Title)
		}
	}
}
