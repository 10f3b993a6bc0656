package cli

import (
	"regexp"
	"strings"

	"github.com/alecthomas/kong"
)

// parseAll parses the arguments. After a flag whose value is bad it goes on as if that had not been given, so that all
// bad values are known at once. The command, without those, is nil if there is another kind of error.
func parseAll(parser *kong.Kong, environment *environment, args []string) (*kong.Context, []error) {
	var errs []error
	for {
		environment.refused = nil
		command, err := parser.Parse(args)
		if err == nil {
			return command, append(errs, environment.refused...)
		}
		name := ""
		if found := badFlag.FindStringSubmatch(err.Error()); found != nil {
			name = found[1]
		}
		errs = append(errs, environment.naming(name, withoutSecretArgument(err, args)))
		environment.unread[strings.TrimPrefix(name, "--")] = true
		rest := withoutFlag(args, name)
		if len(rest) == len(args) && !environment.forget(name) {
			return nil, append(errs, environment.refused...)
		}
		args = rest
	}
}

// badFlag finds the flag that kong complains of: "--pool: expected …", "--mesh must be one of …".
var badFlag = regexp.MustCompile(`^(--[a-z][a-z-]*)(: | must be one of )`)

// withoutFlag leaves out a flag and its value, wherever it is given.
func withoutFlag(args []string, name string) []string {
	if name == "" {
		return args
	}
	var rest []string
	for i := 0; i < len(args); i++ {
		switch {
		case args[i] == "--":
			return append(rest, args[i:]...)
		case args[i] == name:
			i++
		case !strings.HasPrefix(args[i], name+"="):
			rest = append(rest, args[i])
		}
	}
	return rest
}

// forget leaves out a flag's variables, and tells whether any was set.
func (e *environment) forget(name string) (set bool) {
	for flag, variables := range e.names {
		if "--"+flag.Name != name {
			continue
		}
		for _, variable := range variables {
			set = set || e.values[variable] != ""
			delete(e.values, variable)
		}
	}
	return set
}

// namedError is an error about a flag that also names the flag's variable.
type namedError struct {
	text string
	err  error
}

func (e *namedError) Error() string { return e.text }

// Unwrap is kong's error.
func (e *namedError) Unwrap() error { return e.err }

// naming adds the flag's first variable to an error that begins with the flag.
func (e *environment) naming(name string, err error) error {
	for flag, variables := range e.names {
		if "--"+flag.Name == name && len(variables) > 0 {
			return &namedError{name + " (" + variables[0] + ")" + strings.TrimPrefix(err.Error(), name), err}
		}
	}
	return err
}
