package cli

import (
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"waggle/internal/lib/secreturl"
)

// secretFlag matches the flags whose values may hold a secret, with or without the value.
var secretFlag = regexp.MustCompile(`^--(([a-z-]*-)?(url|token|secret|password|key)|from|to|brokers)(=|$)`)

// mayHoldSecret matches what is more likely a URL or a connection string than a name or a path.
var mayHoldSecret = regexp.MustCompile(`[@=]|://`)

// withoutSecretArgument replaces an error that quotes a stray argument, if that may be a URL without its flag, or the
// rest of a value that the shell has divided at a space.
func withoutSecretArgument(err error, args []string) error {
	quoted, found := strings.CutPrefix(err.Error(), "unexpected argument ")
	if !found {
		return err
	}

	for i, arg := range args {
		if quoted != arg && !strings.HasPrefix(quoted, arg+", did you mean") {
			continue
		}
		if mayHoldSecret.MatchString(arg) || slices.ContainsFunc(args[max(i-2, 0):i], secretFlag.MatchString) {
			return errors.New("unexpected argument, not shown because it may hold a secret; " +
				"put a value after its flag and in quotes, and in a URL " + secreturl.Escaping)
		}
	}
	return err
}

// withoutSecretPath drops the path from an error if it may be the secret itself, given in place of its file.
func withoutSecretPath(err error) error {
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok || strings.HasPrefix(failed.Path, "/") && !mayHoldSecret.MatchString(failed.Path) {
		return err
	}
	return failed.Err
}
