package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/alecthomas/kong"

	"waggle/internal/storage/namespace"
)

// Installation is the flag that selects one of the installations in a database.
type Installation struct {
	Schema SchemaName `default:"waggle" help:"PostgreSQL schema of the installation; each is its own cluster."`
}

// SchemaName is the value of --schema. It is validated when the flag is parsed.
type SchemaName struct{ name namespace.Name }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *SchemaName) UnmarshalText(text []byte) error {
	if len(text) == 0 { // an unset shell variable must not select the default installation
		return errors.New("the name must not be empty")
	}

	name, err := namespace.Parse(string(text))
	if err != nil {
		return fmt.Errorf("the name %.70q %w", text, err)
	}

	s.name = name
	return nil
}

// String returns the name.
func (s SchemaName) String() string { return s.name.String() }

// withSchema adds the command's --schema to the commands that its error suggests.
func withSchema(command *kong.Context, err error) error {
	for _, flag := range command.Flags() {
		schema, found := flag.Target.Interface().(SchemaName)
		if !found {
			continue
		}

		if exit, ok := errors.AsType[*ExitError](err); ok {
			return Fail(exit.Code, schema.name.Explain(exit.Err))
		}
		return schema.name.Explain(err)
	}
	return err
}

// print is Output.print with --schema added to the commands that the text suggests.
func (m *Migrator) print(out io.Writer, value any, write func(io.Writer)) error {
	return m.Output.print(out, value, func(w io.Writer) {
		var text bytes.Buffer
		write(&text)
		_, _ = fmt.Fprint(w, m.Schema.name.Commands(text.String()))
	})
}
