package connector

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"waggle/internal/lib/spelling"
)

// key is a struct field that the file can set.
type key struct {
	name  string
	index []int
	// kinds are the types of connector that take the key. The kind * stands for all.
	kinds    []string
	required bool
	enum     []string
}

func keysOf(structure reflect.Type) []key {
	var keys []key
	for _, field := range reflect.VisibleFields(structure) {
		if name := field.Tag.Get("yaml"); name != "" {
			keys = append(keys, key{
				name:     name,
				index:    field.Index,
				kinds:    strings.Fields(cmp.Or(field.Tag.Get("for"), field.Tag.Get("need"), "*")),
				required: field.Tag.Get("need") != "",
				enum:     strings.Fields(field.Tag.Get("enum")),
			})
		}
	}
	return keys
}

// selectsKind reports whether the key's value decides which other keys apply.
func (k key) selectsKind() bool { return k.name == "type" || k.name == "consumption" }

func (k key) appliesTo(kinds []string) bool {
	return slices.ContainsFunc(k.kinds, func(kind string) bool { return slices.Contains(kinds, kind) })
}

// fields fills a struct. It relies on type and consumption coming before the keys that depend on them.
func (d *decoder) fields(path string, children map[string]*yaml.Node, into reflect.Value) {
	keys := keysOf(into.Type())
	kinds := []string{"*", strings.ToLower(into.Type().Name())}
	partial := d.unreadable[keyPath(path)]
	var known, missing []string
	var undecided []string // the kinds that a wrong type or consumption may have meant

	for _, k := range keys {
		if !k.appliesTo(kinds) {
			continue
		}
		known = append(known, k.name)

		value := into.FieldByIndex(k.index)
		valid := children[k.name] == nil || d.field(path+"."+k.name, children[k.name], k, value)
		delete(children, k.name)
		if valid && k.required && value.IsZero() {
			missing = append(missing, k.name)
			valid = false
		}

		switch {
		case k.selectsKind() && valid:
			kinds = append(kinds, cmp.Or(value.String(), "push"))
		case k.selectsKind():
			undecided = append(undecided, k.enum...)
			d.markUnreadable(path)
		}
	}

	for _, k := range keys {
		if k.appliesTo(undecided) {
			known = append(known, k.name)
			delete(children, k.name)
		}
	}

	var misspelled []string
	for _, name := range slices.Sorted(maps.Keys(children)) {
		misspelled = append(misspelled, d.failUnknown(path, name, known, keys))
	}
	for _, name := range missing {
		if !partial && !slices.Contains(misspelled, name) {
			d.fail(path+"."+name, "is required")
		}
	}
}

// field decodes one key's value and reports whether it is valid. It stores an enumeration as its tag spells it.
func (d *decoder) field(path string, node *yaml.Node, k key, into reflect.Value) bool {
	before := len(d.errs)
	d.decode(path, node, into)
	if len(d.errs) > before {
		return false
	}
	if len(k.enum) == 0 || into.IsZero() {
		return true
	}

	for _, choice := range k.enum {
		if strings.EqualFold(choice, into.String()) {
			into.SetString(choice)
			return true
		}
	}
	d.fail(path, "must be one of %s", strings.Join(k.enum, ", "))
	return false
}

// failUnknown reports a key that does not belong in a mapping. It returns the key that was probably meant, or "".
func (d *decoder) failUnknown(parent, name string, known []string, keys []key) string {
	path := parent + "." + name
	if condition := conditionFor(name, keys); condition != "" {
		d.fail(path, "unknown key here; it applies only with %s", condition)
		return ""
	}

	meant := spelling.NearMiss(name, known)
	if meant == "" {
		d.fail(path, "unknown key; the keys here are %s", strings.Join(known, ", "))
		return ""
	}

	d.markIncomplete(keyPath(parent + "." + meant))
	d.fail(path, "unknown key; did you mean %s?", meant)
	return meant
}

// conditionFor returns the setting under which a struct takes a key, such as "type kafka or nats", or "".
func conditionFor(name string, keys []key) string {
	for _, selector := range keys {
		if !selector.selectsKind() {
			continue
		}

		var kinds []string
		for _, kind := range selector.enum {
			takesKey := func(k key) bool { return k.name == name && slices.Contains(k.kinds, kind) }
			if slices.ContainsFunc(keys, takesKey) {
				kinds = append(kinds, kind)
			}
		}
		if len(kinds) > 0 {
			return selector.name + " " + strings.Join(kinds, " or ")
		}
	}
	return ""
}
