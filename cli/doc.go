// Package cli implements the waggle command line. It parses arguments, calls the packages that do the work, prints the
// results and selects the exit code.
//
// The [CLI] struct defines all commands, flags, environment variables, help texts and shell completions. A flag can also be
// set with the variable WAGGLE_<FLAG>; an env tag adds aliases, and env:"-" disables the variable. A command is a struct
// whose Run method may take a *[Session] and a context.Context, which is canceled by the first termination signal.
//
// Results go to standard output and diagnostics to standard error, one line per error. The Exit constants list the exit codes.
package cli
