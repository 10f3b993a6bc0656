package taskjson

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// DefaultOf returns the JSON of the value that a field has if an object omits it: its zero value, unless the type's
// unmarshal method sets another. It returns nil if FieldNames does not have the name, or there is no such JSON.
func DefaultOf(t reflect.Type, name string) (encoded []byte) {
	defer func() { _ = recover() }() // a type's methods need not work on an empty value

	names, _ := FieldNames(t)
	if !slices.Contains(names, name) {
		return nil
	}
	t = indirect(t)
	f, _ := structOf(t).find(name)

	decoded := reflect.New(t)
	if json.Unmarshal([]byte("{}"), decoded.Interface(), decoding) != nil {
		return nil
	}
	value, err := decoded.Elem().FieldByIndexErr(f.index)
	if err != nil { // it is in an embedded pointer
		value = reflect.Zero(f.typ)
	}
	return f.encode(value)
}

// encode applies the options of the field's tag, except those that omit it. It returns nil if that fails.
func (f field) encode(value reflect.Value) []byte {
	omits := func(option string) bool { return option == "omitempty" || option == "omitzero" || option == "" }
	options := append([]string{"value"}, slices.DeleteFunc(slices.Clone(f.options), omits)...)
	tag := reflect.StructTag("json:" + strconv.Quote(strings.Join(options, ",")))
	holder := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "Value", Type: f.typ, Tag: tag}}))
	holder.Elem().Field(0).Set(value)

	encoded, err := json.Marshal(holder.Interface(), encoding)
	if err != nil {
		return nil
	}

	var members map[string]jsontext.Value
	_ = json.Unmarshal(encoded, &members) // it has just been encoded
	return members["value"]
}
