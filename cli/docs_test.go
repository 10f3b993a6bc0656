package cli

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/docgen"
)

const (
	flagsPage    = "../docs/reference/flags.md"
	commandsPage = "../docs/reference/commands.md"
	flagsHeader  = "| Flag | Variables | Default | Meaning |\n|---|---|---|---|\n"

	// commonFlagUses is the number of commands that must share a flag for it to be described only once.
	commonFlagUses = 12
)

// commandReference formats the command line's own model as Markdown.
type commandReference struct {
	variables map[*kong.Flag][]string
	commands  []*kong.Node
	// uses counts the commands that have each row.
	uses map[string]int
}

func newCommandReference(t *testing.T) *commandReference {
	t.Helper()
	e := newEnvironment(nil)
	parser, err := kong.New(&CLI{}, kong.Name("waggle"), kong.PostBuild(e.register))
	require.NoError(t, err)

	r := &commandReference{variables: e.names, commands: parser.Model.Leaves(true), uses: map[string]int{}}
	for _, command := range r.commands {
		if firstOfType(command) != command {
			continue
		}
		for _, f := range documentedFlags(command) {
			r.uses[r.flagRow(f)]++
		}
	}
	return r
}

func TestReferenceOfFlags(t *testing.T) {
	t.Parallel()
	r := newCommandReference(t)
	serve := r.commands[0]
	require.Equal(t, "serve", serve.Name)
	page, err := os.ReadFile(flagsPage)
	require.NoError(t, err)

	var table strings.Builder
	for _, f := range serve.Flags {
		if !f.Hidden {
			table.WriteString(r.flagRow(f))
			continue
		}
		for _, name := range r.variables[f] {
			require.Contains(t, string(page), docgen.Code(name), "a second name of a setting is missing")
		}
	}
	docgen.Text(t, flagsPage, "settings", flagsHeader+table.String())
}

func TestReferenceOfCommands(t *testing.T) {
	t.Parallel()
	r := newCommandReference(t)

	var common []string
	for row, uses := range r.uses {
		if uses >= commonFlagUses {
			common = append(common, row)
		}
	}
	slices.Sort(common)
	docgen.Text(t, commandsPage, "common", flagsHeader+strings.Join(common, ""))

	var sections strings.Builder
	for _, command := range r.commands {
		sections.WriteString(r.section(command))
	}
	docgen.Text(t, commandsPage, "commands", sections.String())
}

func (r *commandReference) section(command *kong.Node) string {
	name := command.Name
	for parent := command.Parent; parent != nil; parent = parent.Parent {
		name = parent.Name + " " + name
	}
	text := fmt.Sprintf("\n### %s\n\n%s", name, helpAsMarkdown(command.Help))
	if name == "waggle serve" {
		return text + " See [Broker flags](flags.md).\n"
	}
	if len(command.Aliases) > 0 {
		text += " Alias: " + docgen.Code(command.Aliases...) + "."
	}
	if command.Parent.DefaultCmd == command {
		text += " This is the default subcommand."
	}
	if first := firstOfType(command); first != command {
		sibling := strings.TrimSuffix(name, command.Name) + first.Name
		return text + fmt.Sprintf(" It is used like [`%s`](#%s).\n", sibling, strings.ReplaceAll(sibling, " ", "-"))
	}

	var rows, common []string
	for _, argument := range command.Positional {
		rows = append(rows, valueRow(docgen.Code(argument.Summary()), nil, argument))
	}
	for _, f := range documentedFlags(command) {
		if row := r.flagRow(f); r.uses[row] < commonFlagUses {
			rows = append(rows, row)
		} else {
			common = append(common, "--"+f.Name)
		}
	}

	if len(common) > 0 {
		text += "\n[Common flags](#common-flags): " + docgen.Code(common...) + "."
	}
	if len(rows) == 0 {
		return text + "\n"
	}
	return text + "\n\n" + strings.Replace(flagsHeader, "Flag", "Argument or flag", 1) + strings.Join(rows, "")
}

// firstOfType returns the first sibling that has the same arguments and flags, which may be the command itself.
func firstOfType(command *kong.Node) *kong.Node {
	siblings := command.Parent.Children
	sameType := func(sibling *kong.Node) bool { return sibling.Target.Type() == command.Target.Type() }
	return siblings[slices.IndexFunc(siblings, sameType)]
}

func documentedFlags(command *kong.Node) []*kong.Flag {
	isHelp := func(f *kong.Flag) bool { return f.Name == "help" }
	return slices.DeleteFunc(slices.Concat(command.AllFlags(true)...), isHelp)
}

func (r *commandReference) flagRow(f *kong.Flag) string {
	names := []string{"--" + f.Name}
	if f.Tag.Negatable != "" {
		names[0] = "--[no-]" + f.Name
	}
	for _, alias := range f.Aliases {
		names = append(names, "--"+alias)
	}
	if f.Short != 0 {
		names = append(names, "-"+string(f.Short))
	}
	return valueRow(docgen.Code(names...), r.variables[f], f.Value)
}

func valueRow(name string, variables []string, value *kong.Value) string {
	defaultValue := docgen.Code(value.Default)
	switch {
	case value.Required:
		defaultValue = "required"
	case value.IsBool() && value.Default == "":
		defaultValue = "`false`"
	}

	// The environment has put the names of the variables behind the help.
	help, _, _ := strings.Cut(value.Help, " ($")
	isUnnamed := func(choice string) bool { return !strings.Contains(help, choice) }
	if slices.ContainsFunc(value.EnumSlice(), isUnnamed) {
		help += " Values: " + docgen.Code(value.EnumSlice()...) + "."
	}
	return docgen.Row(name, docgen.Code(variables...), defaultValue, helpAsMarkdown(help))
}

var pageInHelp = regexp.MustCompile(`docs/([\w/-]+\.md)`)

func helpAsMarkdown(help string) string {
	return pageInHelp.ReplaceAllString(strings.NewReplacer("<", "&lt;", "*", `\*`).Replace(help), "[$0](../$1)")
}

// What the documents say of options without effect is what queue describe says.
func TestOptionsWithoutEffectAreDocumentedAsSuch(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../docs/reference/options.md")
	require.NoError(t, err)

	var documented []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|.*\\| No effect").FindAllSubmatch(text, -1) {
		documented = append(documented, string(row[1]))
	}
	require.ElementsMatch(t, documented, withoutEffect)
}
