package javatest_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/test/kafka/javatest"
)

func TestTheDocumentedJavaExampleRuns(t *testing.T) {
	javatest.Require(t)
	page, err := os.ReadFile(testkit.Path(t, "docs/clients/kafka-java.md"))
	require.NoError(t, err)
	block := regexp.MustCompile("(?ms)^```java\n(.*?)^```$").FindSubmatch(page)
	require.NotNil(t, block)
	source := filepath.Join(t.TempDir(), "Hello.java")
	require.NoError(t, os.WriteFile(source, block[1], 0o600))

	for _, module := range []string{"clients-3", javatest.KafkaModule} {
		t.Run(module, func(t *testing.T) {
			cluster := javatest.StartCluster(t)
			example := javatest.Program{Module: module, Class: source}
			require.Equal(t, "hello\n", example.Run(t, cluster.Addresses[0]))
		})
	}
}
