package connector_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/feature/connector/jsonata"
	"waggle/internal/testkit/certtest"
)

// documentedFile matches a YAML block that begins with a section of the connectors file.
var documentedFile = regexp.MustCompile("(?ms)^```yaml\n((?:sources|destinations|outboxes):.*?)^```$")

func TestDocumentedFilesLoad(t *testing.T) {
	t.Parallel()
	engine := jsonata.New()
	t.Cleanup(engine.Close)

	authority := certtest.NewAuthority(t)
	client := authority.Issue("waggle")
	certificates := strings.NewReplacer(
		"/etc/waggle/ca.pem", authority.CertFile,
		"/etc/waggle/client.pem", client.CertFile,
		"/etc/waggle/client.key", client.KeyFile,
	)

	pages, err := filepath.Glob("../../docs/*/*.md")
	require.NoError(t, err)

	path := filepath.Join(t.TempDir(), "connectors.yaml")
	examples := map[string]int{}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		require.NoError(t, err)

		for _, match := range documentedFile.FindAllStringSubmatch(string(text), -1) {
			require.NoError(t, os.WriteFile(path, []byte(certificates.Replace(match[1])), 0o600))
			file, errs := connector.Load(path, exampleVariable, connector.WithCompiler(engine.Compile))
			if assert.NoError(t, errors.Join(errs...), "%s:\n%s", page, match[1]) {
				assert.Empty(t, file.Warnings, page)
			}
			examples[filepath.ToSlash(page)]++
		}
	}

	for _, page := range []string{
		"connectors/README", "connectors/webhooks", "connectors/brokers", "connectors/security", "guides/binary",
		"connectors/transforms", "connectors/archive", "guides/outbox", "migrate/from-queuebox", "reference/connectors",
	} {
		assert.Positive(t, examples["../../docs/"+page+".md"], "no example was found in %s.md", page)
	}
}

// exampleVariable returns a value of the kind that the variable's name suggests.
func exampleVariable(name string) string {
	switch {
	case strings.HasSuffix(name, "DATABASE_URL"):
		return "postgres://db.example.com/shop"
	case name == "RABBITMQ_URL":
		return "amqp://rabbitmq.example.com"
	case strings.HasSuffix(name, "_URL"):
		return "https://example.com"
	default:
		return "whsec_AAAA"
	}
}
