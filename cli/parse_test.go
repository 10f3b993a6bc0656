package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryBadValueIsReported(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		args    []string
		environ []string
		want    []string
	}{
		"on the command line": {
			[]string{"serve", "--pool", "many", "--lanes=few", "--mesh", "maybe"},
			nil,
			[]string{"--pool (WAGGLE_POOL)", `"many"`, "--lanes (WAGGLE_LANES)", `"few"`, "--mesh (WAGGLE_MESH)", `"maybe"`},
		},
		"in variables": {[]string{"serve"}, []string{"WAGGLE_POOL=many", "WAGGLE_LANES=few"}, []string{"WAGGLE_POOL", "WAGGLE_LANES"}},
		"in variables with a choice": {
			[]string{"serve", "--check"},
			[]string{"WAGGLE_LOG_LEVEL=verbose", "WAGGLE_MESH=maybe", "WAGGLE_NAME=a b"},
			[]string{"--log-level (WAGGLE_LOG_LEVEL)", `"verbose"`, "--mesh (WAGGLE_MESH)", `"maybe"`, "--name (WAGGLE_NAME)", `"a b"`},
		},
		"in both": {[]string{"serve", "--pool", "many"}, []string{"WAGGLE_LANES=few"}, []string{"--pool", "WAGGLE_LANES"}},
		"twice":   {[]string{"serve", "--pool", "many", "--pool=more"}, nil, []string{"--pool"}},
		"beside values that are out of range": {
			[]string{"serve", "--pool", "many", "--lanes=99", "--stats-interval=soon"}, nil, []string{"--pool", "--lanes (WAGGLE_LANES)", "--stats-interval"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out strings.Builder
			code := Run(t.Context(), &Session{Args: row.args, Environ: row.environ, Stdout: &out, Stderr: &out})
			require.Equal(t, ExitUsage, code)
			for _, want := range row.want {
				require.Contains(t, out.String(), want)
			}
			require.Equal(t, strings.Count(out.String(), "\n"), strings.Count(out.String(), "waggle: "))
		})
	}
}

func TestWithoutFlag(t *testing.T) {
	t.Parallel()
	for _, row := range [][3][]string{
		{{"a", "--x", "1", "b"}, {"--x"}, {"a", "b"}},
		{{"--x=1", "--xy", "2", "--x"}, {"--x"}, {"--xy", "2"}},
		{{"--y", "--", "--x", "1"}, {"--x"}, {"--y", "--", "--x", "1"}},
		{{"--x", "1"}, {""}, {"--x", "1"}},
	} {
		require.Equal(t, row[2], withoutFlag(row[0], row[1][0]))
	}
}

func TestACheckFindsMissingTokenKeys(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		want string
		args []string
	}{
		{`--jwt-enabled (WAGGLE_JWT_ENABLED) "true": no JWT secret is configured`, nil},
		{"no JWT public key or JWKS URL is configured", []string{"--jwt-algorithm", "RS256"}},
		{"invalid JWT public key", []string{"--jwt-algorithm", "RS256", "--jwt-public-key", "nonsense"}},
		{`"HS257": must be`, []string{"--jwt-algorithm", "HS257"}},
		{"", []string{"--jwt-secret", "long and random"}},
	} {
		got := run(t, "", append([]string{"serve", "--check", "--database-url", "postgres://u@127.0.0.1:1/x", "--jwt-enabled"}, row.args...)...)
		if row.want == "" {
			require.Equal(t, outcome{stdout: "configuration is valid\n"}, got)
			continue
		}
		requireCode(t, ExitUsage, got)
		require.Contains(t, got.stderr, row.want)
	}
}
