package cli

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompletionCandidates(t *testing.T) {
	t.Parallel()
	const queueCommands = "configure delete describe get list pause purge resume tombstone unmark versions"
	for line, want := range map[string]string{
		"waggle p":                    "pop push",
		"waggle --v":                  "--version",
		"waggle queue ":               queueCommands,
		"./waggle  migrate queue d":   "down",
		"waggle pop orders --fo":      "--follow",
		"waggle serve --no-app":       "--no-apply-schema",
		"waggle queue list --output ": "json text",
		"waggle version --output=j":   "--output=json",
		"waggle help queue de":        "delete describe",
		"waggle completion ":          "bash fish zsh",
		"waggle push orders ":         "",
		"waggle queue list --v":       "",
		"waggle __":                   "",
	} {
		got := run(t, "", "__complete", "--", line)
		requireCode(t, ExitDone, got)
		require.Equal(t, strings.Fields(want), strings.Fields(got.stdout), line)
	}
}

func FuzzCompletion(f *testing.F) {
	for _, line := range []string{"", " ", "waggle", "--=", "waggle help help ", "waggle push 'a b' --url=\xff"} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		got := run(t, "", "__complete", "--", line)
		require.Contains(t, []int{ExitDone, ExitUsage}, got.code)
		args, prefix := completionArgs(line)
		require.True(t, strings.HasSuffix(line, prefix+args.Last))
	})
}

// Each driver replaces waggle with a function that answers only the expected request, then triggers completion.
func TestCompletionScripts(t *testing.T) {
	t.Parallel()
	const fakeProgram = `waggle() { [[ "$*" == "__complete -- waggle version --output=j" ]] && echo --output=json; }; `
	for _, test := range []struct{ shell, setup, driver, want string }{
		{"bash", fakeProgram, `COMP_WORDBREAKS=' =' COMP_LINE='waggle version --output=j rest' COMP_POINT=25; _waggle waggle; echo "${COMPREPLY[@]}"`, "json"},
		{
			"zsh", fakeProgram + `compdef() { registered=$1 }; compadd() { print -- ${(P)2} }`,
			`words=(waggle version --output=j rest) CURRENT=3 PREFIX=--output=j; $registered`, "--output=json",
		},
		{
			"fish", `function waggle; test "$argv" = "__complete -- waggle version --output=j"; and echo --output=json; end`,
			`complete -C 'waggle version --output=j'`, "--output=json",
		},
	} {
		t.Run(test.shell, func(t *testing.T) {
			t.Parallel()
			script := run(t, "", "completion", test.shell)
			requireCode(t, ExitDone, script)
			if _, err := exec.LookPath(test.shell); err != nil {
				t.Skip(test.shell + " is not installed")
			}
			out, err := exec.CommandContext(t.Context(), test.shell, "-c", test.setup+"\n"+script.stdout+test.driver).Output()
			require.NoError(t, err)
			require.Equal(t, test.want+"\n", string(out))
		})
	}
}

func TestCompletionRejectsUnknownShell(t *testing.T) {
	t.Parallel()
	got := run(t, "", "completion", "csh")
	requireCode(t, ExitUsage, got)
	require.Contains(t, got.stderr, `"bash","zsh","fish"`)
}
