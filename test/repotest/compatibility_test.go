package repotest_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/require"

	"waggle/cli"
)

// releasedFile lists every released command, argument, flag, environment variable and route, one per line.
const releasedFile = "test/repotest/testdata/released.txt"

// removedFile lists the released names that were removed on purpose, each with its reason.
const removedFile = "deploy/release/removed.txt"

var removal = regexp.MustCompile(`(?m)^(.+?) +# (?:not in the manual|upgrade step): .+$`)

var recordRelease = flag.Bool("record-release", false, "add this build's commands, flags, variables and routes to "+releasedFile)

func TestCompatibilityWithTheLastRelease(t *testing.T) {
	current := slices.Concat(commandEntries(kong.Must(&cli.CLI{}, kong.Name("waggle")).Model.Node), routeEntries(t))
	require.Empty(t, missingEntries(releasedEntries(t), current),
		"released names must keep working, unless %s lists them", removedFile)
	if *recordRelease {
		slices.Sort(current)
		require.NoError(t, os.WriteFile(releasedFile, []byte(strings.Join(slices.Compact(current), "\n")+"\n"), 0o644))
	}
}

// flagVariables derives names from the documented rule. This test checks that the CLI still recognizes those names.
func TestCompatibilityOfVariableNames(t *testing.T) {
	var environ []string
	for _, entry := range releasedEntries(t) {
		if _, name, ok := strings.Cut(entry, " $"); ok {
			environ = append(environ, name+"=1")
		}
	}
	require.NotEmpty(t, environ)
	unknown, err := cli.UnknownVariables(environ)
	require.NoError(t, err)
	require.Empty(t, unknown)
}

func TestCompatibilityCheckDetectsRemovals(t *testing.T) {
	root := kong.Must(&cli.CLI{}, kong.Name("waggle")).Model.Node
	root.Children = slices.DeleteFunc(root.Children, func(n *kong.Node) bool { return n.Name == "seek" })
	for _, command := range root.Children {
		command.Flags = slices.DeleteFunc(command.Flags, func(f *kong.Flag) bool { return f.Name == "batch" })
		for _, f := range command.Flags {
			f.Tag.Envs = nil
		}
	}
	missing := missingEntries(releasedEntries(t), commandEntries(root))
	require.Subset(t, missing, []string{
		"waggle seek", "waggle pop --batch", "waggle pop --batch $WAGGLE_BATCH", "waggle serve --port $PORT", "POST /api/v1/push",
	})
	require.NotContains(t, missing, "waggle pop --group")
}

// releasedEntries leaves out the entries of removedFile.
func releasedEntries(t *testing.T) []string {
	t.Helper()
	var removed []string
	for _, match := range removal.FindAllStringSubmatch(readFile(t, removedFile), -1) {
		removed = append(removed, match[1])
	}

	released := strings.Split(strings.TrimSpace(readFile(t, releasedFile)), "\n")
	return missingEntries(released, removed)
}

func missingEntries(released, current []string) []string {
	return slices.DeleteFunc(slices.Clone(released), func(entry string) bool { return slices.Contains(current, entry) })
}

// commandEntries lists what a command and its subcommands accept, including hidden and inherited flags.
func commandEntries(command *kong.Node) []string {
	var own []string
	for i := range command.Positional {
		own = append(own, fmt.Sprintf("<argument %d>", i+1))
	}
	for _, f := range slices.Concat(command.AllFlags(false)...) {
		if f.Name != "help" || command.Parent == nil {
			own = append(own, flagEntries(f)...)
		}
	}
	for _, child := range command.Children {
		own = append(own, commandEntries(child)...)
	}
	var entries []string
	for _, name := range append([]string{command.Name}, command.Aliases...) {
		entries = append(entries, name)
		for _, entry := range own {
			entries = append(entries, name+" "+entry)
		}
	}
	return entries
}

func flagEntries(f *kong.Flag) []string {
	var entries []string
	if f.Short != 0 {
		entries = append(entries, "-"+string(f.Short))
	}
	if f.Tag.Negatable != "" {
		entries = append(entries, "--no-"+f.Name)
	}
	for _, name := range append([]string{f.Name}, f.Aliases...) {
		entries = append(entries, "--"+name)
		for _, variable := range flagVariables(f) {
			entries = append(entries, "--"+name+" $"+variable)
		}
		if f.Enum != "" {
			for _, value := range f.EnumSlice() {
				entries = append(entries, "--"+name+"="+value)
			}
		}
	}
	return entries
}

func flagVariables(f *kong.Flag) []string {
	if f.Name == "help" || slices.Contains(f.Tag.Envs, "-") {
		return nil
	}
	names := append([]string{"WAGGLE_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))}, f.Tag.Envs...)
	if f.Tag.Has("secret") {
		for _, name := range names {
			names = append(names, name+"_FILE")
		}
	}
	return names
}

var pathParameter = regexp.MustCompile(`\{[^}]+\}`)

// routeEntries reads the OpenAPI document, which api.TestOpenAPIKnowsEveryRoute compares with the router.
// Path parameter names are dropped because clients never send them.
func routeEntries(t *testing.T) []string {
	t.Helper()
	var openAPI struct {
		Paths map[string]map[string]json.RawMessage `json:"paths"`
	}
	require.NoError(t, json.Unmarshal([]byte(readFile(t, "api/openapi.json")), &openAPI))
	var entries []string
	for path, methods := range openAPI.Paths {
		for method := range methods {
			entries = append(entries, strings.ToUpper(method)+" "+pathParameter.ReplaceAllString(path, "{}"))
		}
	}
	return entries
}
