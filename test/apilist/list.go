package main

import (
	"go/types"
	"slices"
)

// entries maps each part of an API, such as "waggle/broker.Config.Lanes", to its description.
type entries map[string]string

// lister collects the entries of a module.
type lister struct {
	module  module
	entries entries
	aliases map[*types.TypeName]string // the public names of internal and private types
}

// list returns the entries of the selected packages. If released is not nil, only the aliases in it name types, so that
// a new alias does not change the declarations that mention its type.
func list(m module, released entries) entries {
	l := &lister{module: m, entries: entries{}, aliases: map[*types.TypeName]string{}}
	for _, object := range exported(m.public) {
		isNew := released != nil && released[object.Pkg().Path()] != "" && released[fullName(object)] == ""
		if !isNew {
			l.noteAlias(object)
		}
	}

	for _, pkg := range m.selected {
		l.entries[pkg.Path()] = "package " + pkg.Name()
	}
	for _, object := range exported(m.selected) {
		l.addObject(object)
	}
	return l.entries
}

func exported(packages []*types.Package) []types.Object {
	var objects []types.Object
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			if object := pkg.Scope().Lookup(name); object.Exported() {
				objects = append(objects, object)
			}
		}
	}
	return objects
}

func fullName(object types.Object) string { return object.Pkg().Path() + "." + object.Name() }

// noteAlias records an object if it is the first alias of a type that programs cannot name otherwise.
func (l *lister) noteAlias(object types.Object) {
	_, isType := object.(*types.TypeName)
	named, isNamed := types.Unalias(object.Type()).(*types.Named)
	if !isType || !isNamed || named.Obj().Pkg() == nil {
		return
	}

	target := named.Obj()
	if (isInternal(target.Pkg()) || !target.Exported()) && l.aliases[target] == "" {
		l.aliases[target] = fullName(object)
	}
}

func (l *lister) addObject(object types.Object) {
	name := fullName(object)
	switch object := object.(type) {
	case *types.Const:
		l.entries[name] = "const " + l.format(object.Type())
		l.entries[name+" value"] = object.Val().ExactString()
	case *types.Var:
		l.entries[name] = "var " + l.format(object.Type())
	case *types.Func:
		l.entries[name] = l.format(object.Type())
	case *types.TypeName:
		named, isNamed := types.Unalias(object.Type()).(*types.Named)
		if isNamed && l.typeName(named) == name {
			l.addType(name, named)
		} else {
			l.entries[name] = "type = " + l.format(object.Type())
		}
	}
}

func (l *lister) addType(name string, named *types.Named) {
	l.entries[name] = "type" // ends the recursion of a type that mentions itself

	definition := "struct"
	if _, isStruct := named.Underlying().(*types.Struct); isStruct {
		l.addFields(name, named, named, nil)
	} else {
		definition = l.format(named.Underlying())
	}
	l.entries[name] = "type" + l.formatTypeParameters(named.TypeParams()) + " " + definition

	if types.Comparable(named) {
		l.entries[name+" comparability"] = "comparable"
	}
	l.addImplementations(name, named)
	l.addMethods(name, named)
	l.addMethods("(*"+name+")", types.NewPointer(named))
}

// addFields adds the fields that outer has through inner, which is outer itself or embedded in it by way of parents.
func (l *lister) addFields(name string, outer, inner types.Type, parents []*types.Struct) {
	if pointer, isPointer := types.Unalias(inner).(*types.Pointer); isPointer {
		inner = pointer.Elem()
	}
	fields, isStruct := inner.Underlying().(*types.Struct)
	if !isStruct || slices.Contains(parents, fields) {
		return
	}

	kind := "field "
	if len(parents) > 0 {
		kind = "promoted field " // a struct literal cannot set it
	}
	for i := range fields.NumFields() {
		field := fields.Field(i)
		visible, _, _ := types.LookupFieldOrMethod(outer, true, nil, field.Name())
		if field.Exported() && visible == field {
			l.entries[name+"."+field.Name()] = kind + l.format(field.Type())
			if tag := fields.Tag(i); tag != "" {
				l.entries[name+"."+field.Name()+" tag"] = tag
			}
		}
		if field.Embedded() {
			l.addFields(name, outer, field.Type(), append(parents, fields))
		}
	}
}

func (l *lister) addMethods(name string, receiver types.Type) {
	for method := range types.NewMethodSet(receiver).Methods() {
		if method.Obj().Exported() {
			l.entries[name+"."+method.Obj().Name()] = l.format(method.Type())
		}
	}
}

// addImplementations adds the types that implement an interface with private methods, which no other entry shows.
func (l *lister) addImplementations(name string, named *types.Named) {
	sealed, isInterface := named.Underlying().(*types.Interface)
	if !isInterface || l.formatInterface(sealed) != privateInterface {
		return
	}

	for _, object := range exported(l.module.selected) {
		if _, isType := object.(*types.TypeName); !isType {
			continue
		}
		for _, candidate := range []types.Type{object.Type(), types.NewPointer(object.Type())} {
			if types.Implements(candidate, sealed) {
				l.entries[l.format(candidate)+" as "+name] = "implements"
			}
		}
	}
}
