package taskjson

import (
	"cmp"
	stdencoding "encoding"
	"encoding/json/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
)

var (
	marshalers = []reflect.Type{
		reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.MarshalerTo](),
		reflect.TypeFor[stdencoding.TextMarshaler](), reflect.TypeFor[stdencoding.TextAppender](),
	}
	unmarshalers = []reflect.Type{
		reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[json.UnmarshalerFrom](),
		reflect.TypeFor[stdencoding.TextUnmarshaler](),
	}

	// structs holds a *structInfo, and plainTypes a bool, for each reflect.Type that has been asked for.
	structs, plainTypes sync.Map
)

// structInfo is how JSON sees a struct, together with those that it embeds. The JSON library does not export this.
type structInfo struct {
	fields []field
	// unexported are the fields that hold data, but are not encoded.
	unexported []field
	// isOpen is set if an embedded map takes the unknown fields.
	isOpen bool
	// hasConflict is set if two fields compete for a name, so that neither is encoded.
	hasConflict bool
}

type field struct {
	name     string
	index    []int
	typ      reflect.Type
	isTagged bool
	omitZero bool
	// options are those of its tag.
	options []string
}

func structOf(t reflect.Type) *structInfo {
	if cached, found := structs.Load(t); found {
		return cached.(*structInfo)
	}

	info := &structInfo{}
	info.add(t, nil, []reflect.Type{t})
	all := slices.Clone(info.fields)
	info.fields = slices.DeleteFunc(info.fields, func(f field) bool { return slices.ContainsFunc(all, f.yieldsTo) })

	names := map[string]bool{}
	for _, f := range info.fields {
		info.hasConflict = info.hasConflict || names[f.name]
		names[f.name] = true
	}

	structs.Store(t, info)
	return info
}

// add collects the fields of t, which is embedded at the index in the outer types.
func (s *structInfo) add(t reflect.Type, index []int, outer []reflect.Type) {
	for i := range t.NumField() {
		declared := t.Field(i)
		tag := declared.Tag.Get("json")
		if tag == "-" {
			continue
		}

		name, optionList, _ := strings.Cut(tag, ",")
		options := strings.Split(optionList, ",")
		f := field{
			name: cmp.Or(name, declared.Name), index: append(slices.Clip(index), i), typ: declared.Type,
			isTagged: name != "", omitZero: slices.Contains(options, "omitzero"), options: options,
		}

		inner := indirect(f.typ)
		isStruct := inner.Kind() == reflect.Struct
		hasEmbedOption := slices.Contains(options, "embed")
		switch {
		case isStruct && (hasEmbedOption || declared.Anonymous && !f.isTagged):
			if !slices.Contains(outer, inner) {
				s.add(inner, f.index, append(slices.Clip(outer), inner))
			}
		case hasEmbedOption:
			s.isOpen = true
		case declared.IsExported() || declared.Anonymous && isStruct:
			s.fields = append(s.fields, f)
		case holdsData(f):
			s.unexported = append(s.unexported, f)
		}
	}
}

// yieldsTo applies the rule of encoding/json: the outermost field gets a name, and among those one with a tag.
func (f field) yieldsTo(other field) bool {
	if other.name != f.name || len(other.index) > len(f.index) {
		return false
	}
	return len(other.index) < len(f.index) || other.isTagged && !f.isTagged
}

// find prefers an exact match to one that ignores case.
func (s *structInfo) find(name string) (field, bool) {
	i := slices.IndexFunc(s.fields, func(f field) bool { return f.name == name })
	if i < 0 {
		i = slices.IndexFunc(s.fields, func(f field) bool { return strings.EqualFold(f.name, name) })
	}
	if i < 0 {
		return field{}, false
	}
	return s.fields[i], true
}

// FieldNames returns the names that a type's JSON object can have. They are known only for a struct that has no marshal
// method and embeds no map.
func FieldNames(t reflect.Type) (names []string, known bool) {
	t = indirect(t)
	if t.Kind() != reflect.Struct || hasMarshaler(reflect.PointerTo(t)) || structOf(t).isOpen {
		return nil, false
	}

	for _, f := range structOf(t).fields {
		names = append(names, f.name)
	}
	return names, true
}

// holdsData leaves out locks, caches and dependencies, which programs do not expect to be sent.
func holdsData(f field) bool {
	if f.name == "sizeCache" { // every message of Protocol Buffers has one
		return false
	}
	return IsData(f.typ) || f.typ == reflect.TypeFor[any]() || f.typ == reflect.TypeFor[error]() ||
		f.typ.Kind() == reflect.Slice || f.typ.Kind() == reflect.Map
}

// IsData reports whether a type consists only of numbers, texts and times, and does not contain itself.
func IsData(t reflect.Type) bool { return isDataWithin(t, nil) }

func isDataWithin(t reflect.Type, outer []reflect.Type) bool {
	if t == reflect.TypeFor[time.Time]() {
		return true
	}
	if slices.Contains(outer, t) || t.PkgPath() == "sync" || t.PkgPath() == "sync/atomic" {
		return false
	}

	outer = append(slices.Clip(outer), t)
	switch t.Kind() {
	case reflect.Interface, reflect.Func, reflect.Chan, reflect.UnsafePointer:
		return false
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return isDataWithin(t.Elem(), outer)
	case reflect.Map:
		return isDataWithin(t.Key(), outer) && isDataWithin(t.Elem(), outer)
	case reflect.Struct:
		for f := range t.Fields() {
			if !isDataWithin(f.Type, outer) {
				return false
			}
		}
	default:
	}
	return true
}

func indirect(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

func hasMarshaler(t reflect.Type) bool { return slices.ContainsFunc(marshalers, t.Implements) }

func hasUnmarshaler(t reflect.Type) bool {
	return slices.ContainsFunc(unmarshalers, reflect.PointerTo(t).Implements)
}

// isPlain reports whether every value of the type arrives equal, so that it needs no trial decoding.
func isPlain(t reflect.Type) bool {
	if cached, found := plainTypes.Load(t); found {
		return cached.(bool)
	}

	plain := hasOnlyPlainParts(t, map[reflect.Type]bool{})
	plainTypes.Store(t, plain)
	return plain
}

func hasOnlyPlainParts(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || t == reflect.TypeFor[time.Time]() {
		return true
	}
	seen[t] = true
	if t.Kind() == reflect.Interface || hasMarshaler(reflect.PointerTo(t)) || hasUnmarshaler(t) {
		return false
	}

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return hasOnlyPlainParts(t.Elem(), seen)
	case reflect.Map:
		return hasOnlyPlainParts(t.Key(), seen) && hasOnlyPlainParts(t.Elem(), seen)
	case reflect.Struct:
		info := structOf(t)
		isOther := func(f field) bool { return !hasOnlyPlainParts(f.typ, seen) }
		return len(info.unexported) == 0 && !info.hasConflict && !slices.ContainsFunc(info.fields, isOther)
	default:
		return true
	}
}
