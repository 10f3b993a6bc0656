package cli

import (
	"cmp"
	"reflect"
	"strings"
)

// commandTree returns the part of [CLI] that kong needs to parse the arguments. Building the model of all commands
// takes longer than most commands run, so the tree has only the one that the first argument names, if there is one.
func commandTree(args []string) any {
	if len(args) == 0 {
		return &CLI{}
	}

	for field := range reflect.TypeFor[CLI]().Fields() {
		name := cmp.Or(field.Tag.Get("name"), strings.ToLower(field.Name))
		if name == args[0] && !describesOtherCommands(field.Type) {
			return reflect.New(reflect.StructOf([]reflect.StructField{field})).Interface()
		}
	}
	return &CLI{}
}

func describesOtherCommands(command reflect.Type) bool {
	return command == reflect.TypeFor[helpCmd]() || command == reflect.TypeFor[completeCmd]()
}
