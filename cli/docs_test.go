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

// clientFlags are the common flags of most commands. The page names them once, at its top.
var clientFlags = []string{"--url", "--token", "--tenant", "--no-discovery", "--output", "--json"}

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

	var items, common []string
	for _, argument := range command.Positional {
		items = append(items, valueItem(docgen.Code(argument.Summary()), nil, argument))
	}
	for _, f := range documentedFlags(command) {
		if r.uses[r.flagRow(f)] < commonFlagUses {
			items = append(items, valueItem(flagNames(f), r.variables[f], f.Value))
		} else {
			common = append(common, "--"+f.Name)
		}
	}

	switch {
	case len(common) == 0:
		text += " No common flags."
	case !slices.Equal(common, clientFlags):
		text += " Common flags: " + docgen.Code(common...) + "."
	}
	if len(items) == 0 {
		return text + "\n"
	}
	return text + "\n\n" + strings.Join(items, "")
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

func flagNames(f *kong.Flag) string {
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
	return docgen.Code(names...)
}

// flagRow formats a flag for a table.
func (r *commandReference) flagRow(f *kong.Flag) string {
	defaultValue := docgen.Code(f.Default)
	switch {
	case f.Required:
		defaultValue = "required"
	case f.IsBool() && f.Default == "":
		defaultValue = "`false`"
	}
	return docgen.Row(flagNames(f), docgen.Code(r.variables[f]...), defaultValue, valueHelp(f.Value))
}

// valueItem formats an argument or a flag for the list of one command. Few of those have a variable or a default.
func valueItem(name string, variables []string, value *kong.Value) string {
	var notes []string
	if value.Required && value.Flag != nil {
		notes = append(notes, "required")
	}
	if value.Default != "" {
		notes = append(notes, "default "+docgen.Code(value.Default))
	}
	if len(variables) > 0 {
		notes = append(notes, docgen.Code(variables...))
	}

	if len(notes) > 0 {
		name += " (" + strings.Join(notes, "; ") + ")"
	}
	return "- " + name + ": " + valueHelp(value) + "\n"
}

func valueHelp(value *kong.Value) string {
	// The environment has put the names of the variables behind the help.
	help, _, _ := strings.Cut(value.Help, " ($")
	isUnnamed := func(choice string) bool { return !strings.Contains(help, choice) }
	if slices.ContainsFunc(value.EnumSlice(), isUnnamed) {
		help += " Values: " + docgen.Code(value.EnumSlice()...) + "."
	}
	return helpAsMarkdown(help)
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
