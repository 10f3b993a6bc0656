package e2e_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// seedHelpers are the helpers through which franz-go's tests reach the brokers in KGO_SEEDS. Its other tests need no
// broker, or dial addresses of their own, and are not run.
var seedHelpers = []string{
	"adm", "newTestClient", "tmpGroup", "tmpTopic", "tmpTopicPartitions", "tmpNamedTopicPartitions",
}

var testOutcome = regexp.MustCompile(`(?m)^\s*--- (PASS|SKIP|FAIL): (\S+)`)

func TestFranzGoIntegrationSuite(t *testing.T) {
	requireRealClients(t)
	root := testkit.Path(t, ".")
	module := goCommand(t, root, "list", "-m", "-f", "{{.Dir}}", "github.com/twmb/franz-go")
	program := testkit.Path(t, "bin/kafka/kgo.test")
	goCommand(t, root, "test", "-c", "-vet=off", "-o", program, "github.com/twmb/franz-go/pkg/kgo")

	tests := integrationTests(t, filepath.Join(module, "pkg", "kgo"))
	excluded := readExclusions(t)
	for _, name := range excluded {
		parent, _, _ := strings.Cut(name, "/")
		require.Contains(t, tests, parent, "an exclusion names no integration test")
	}
	tests = slices.DeleteFunc(tests, func(name string) bool { return slices.Contains(excluded, name) })

	c := startCluster(t, 3)
	command := exec.CommandContext(t.Context(), program, "-test.v", "-test.timeout=10m", "-test.parallel=4",
		"-test.run=^("+strings.Join(tests, "|")+")$")
	command.Env = []string{
		"KGO_SEEDS=" + strings.Join(c.brokers.KafkaAddresses(), ","),
		"KGO_TEST_RECORDS=50000",
		"KGO_LOG_LEVEL=none",
	}
	output, err := command.CombinedOutput()
	require.NoError(t, err, "%s", output)

	// A test that skips itself must be listed too.
	var passed []string
	for _, outcome := range testOutcome.FindAllStringSubmatch(string(output), -1) {
		t.Log(outcome[1], outcome[2])
		if outcome[1] == "PASS" {
			passed = append(passed, outcome[2])
		} else if !slices.Contains(excluded, outcome[2]) {
			t.Errorf("%s did not run, and is not a listed exclusion", outcome[2])
		}
	}
	require.Subset(t, passed, tests)
}

// integrationTests returns the tests of a package that call one of the seedHelpers.
func integrationTests(t *testing.T, folder string) []string {
	files, err := filepath.Glob(filepath.Join(folder, "*_test.go"))
	require.NoError(t, err)

	var names []string
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, declaration := range parsed.Decls {
			function, ok := declaration.(*ast.FuncDecl)
			if ok && strings.HasPrefix(function.Name.Name, "Test") && usesSeeds(function) {
				names = append(names, function.Name.Name)
			}
		}
	}
	require.Contains(t, names, "TestGroupETL")
	return names
}

func usesSeeds(function *ast.FuncDecl) bool {
	for node := range ast.Preorder(function) {
		if name, ok := node.(*ast.Ident); ok && slices.Contains(seedHelpers, name.Name) {
			return true
		}
	}
	return false
}

func readExclusions(t *testing.T) []string {
	text, err := os.ReadFile(testkit.Path(t, "deploy/test/kafka/franz-go-exclusions.txt"))
	require.NoError(t, err)

	var names []string
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) > 0 && words[0] != "#" {
			require.Greater(t, len(words), 1, "%s has no reason", words[0])
			names = append(names, words[0])
		}
	}
	return names
}
