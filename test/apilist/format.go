package main

import (
	"fmt"
	"go/types"
	"path"
	"slices"
	"strings"
)

// privateInterface describes every interface that has a private method, because no program can implement one.
const privateInterface = "interface{private}"

var channelKinds = map[types.ChanDir]string{types.SendRecv: "chan", types.SendOnly: "chan<-", types.RecvOnly: "<-chan"}

// format returns the same text for every spelling of a type.
func (l *lister) format(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // byte is uint8
	case *types.Pointer:
		return "*" + l.format(t.Elem())
	case *types.Slice:
		return "[]" + l.format(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), l.format(t.Elem()))
	case *types.Map:
		return "map[" + l.format(t.Key()) + "]" + l.format(t.Elem())
	case *types.Chan:
		return channelKinds[t.Dir()] + " " + l.format(t.Elem())
	case *types.TypeParam:
		return fmt.Sprint("$", t.Index())
	case *types.Named:
		return l.formatNamed(t)
	case *types.Signature:
		return l.formatSignature(t)
	case *types.Struct:
		return l.formatStruct(t)
	case *types.Interface:
		return l.formatInterface(t)
	default:
		return t.String()
	}
}

func (l *lister) typeName(named *types.Named) string {
	object := named.Obj()
	switch {
	case l.aliases[object] != "":
		return l.aliases[object]
	case object.Pkg() == nil:
		return object.Name()
	case isInternal(object.Pkg()):
		return "internal/" + path.Base(object.Pkg().Path()) + "." + object.Name()
	default:
		return fullName(object)
	}
}

// formatNamed also adds the entries of a private type, because programs can use the members of one that an API returns.
func (l *lister) formatNamed(named *types.Named) string {
	name := l.typeName(named)
	if l.isListedWhereUsed(named.Obj()) && l.entries[name] == "" {
		l.addType(name, named.Origin())
	}

	var arguments []string
	for argument := range named.TypeArgs().Types() {
		arguments = append(arguments, l.format(argument))
	}
	return name + enclose("[", arguments, "]")
}

// isListedWhereUsed reports whether a type is private, or belongs to a component of the broker and has no alias.
func (l *lister) isListedWhereUsed(object *types.TypeName) bool {
	if !object.Exported() {
		return slices.Contains(l.module.selected, object.Pkg())
	}
	return l.aliases[object] == "" && strings.Contains(object.Pkg().Path(), "/broker/internal/")
}

func (l *lister) formatSignature(signature *types.Signature) string {
	var parameters, results []string
	for parameter := range signature.Params().Variables() {
		parameters = append(parameters, l.format(parameter.Type()))
	}
	if signature.Variadic() {
		parameters[len(parameters)-1] += "..."
	}
	for result := range signature.Results().Variables() {
		results = append(results, l.format(result.Type()))
	}

	generic := l.formatTypeParameters(signature.TypeParams())
	return "func" + generic + "(" + strings.Join(parameters, ", ") + ")" + enclose(" (", results, ")")
}

func (l *lister) formatTypeParameters(parameters *types.TypeParamList) string {
	var constraints []string
	for parameter := range parameters.TypeParams() {
		constraints = append(constraints, l.format(parameter.Constraint()))
	}
	return enclose("[", constraints, "]")
}

func (l *lister) formatStruct(fields *types.Struct) string {
	var parts []string
	for i := range fields.NumFields() {
		field := fields.Field(i)
		parts = append(parts, fmt.Sprintf("%s %s %q", field.Name(), l.format(field.Type()), fields.Tag(i)))
	}
	return "struct{" + strings.Join(parts, "; ") + "}"
}

// formatInterface names every method, because a new one breaks the programs that implement the interface.
func (l *lister) formatInterface(t *types.Interface) string {
	var parts []string
	for method := range t.Methods() {
		if !method.Exported() {
			return privateInterface
		}
		parts = append(parts, method.Name()+" "+l.format(method.Type()))
	}
	if !t.IsMethodSet() {
		for constraint := range t.EmbeddedTypes() {
			parts = append(parts, l.format(constraint))
		}
	}
	return "interface{" + strings.Join(parts, "; ") + "}"
}

// enclose returns a list between brackets, or nothing for an empty list.
func enclose(opening string, items []string, closing string) string {
	if len(items) == 0 {
		return ""
	}
	return opening + strings.Join(items, ", ") + closing
}
