package protocol

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
)

// maxIndexDigits bounds the index of an element. Indexes only order the elements.
const maxIndexDigits = 9

func decodeQuery(rawQuery, path string, body []byte) (Request, *Error) {
	var parameters form
	for _, encoded := range [][]byte{[]byte(rawQuery), body} {
		if refusal := parameters.parse(encoded); refusal != nil {
			return Request{}, refusal
		}
	}

	var action string
	if parameter := parameters.root.child("Action"); parameter != nil {
		action = parameter.value
	}
	input, refusal := inputOf(action)
	if refusal != nil {
		return Request{}, refusal
	}

	if refusal := parameters.root.readStructure(input); refusal != nil {
		return Request{Action: action}, refusal
	}
	defaultQueue(input, path)
	return Request{Action: action, Input: input}, nil
}

func (p *parameter) readStructure(into structure) *Error {
	for _, child := range p.children {
		if refusal := child.read(queryMember(into, child.part)); refusal != nil {
			return refusal
		}
	}
	return nil
}

// queryMember is structure.member for Query, which names a list or map after one of its elements.
func queryMember(of structure, name string) any {
	if isEntries(name) {
		name = "Entries"
	}
	if field := of.member([]byte(name)); field != nil {
		return field
	}
	return of.member([]byte(name + "s"))
}

// read stores the parameter in a field from structure.member.
func (p *parameter) read(field any) *Error {
	switch field := field.(type) {
	case nil:
		return nil
	case *string:
		*field = p.value
		return p.requireValue()
	case **int64:
		return p.readInteger(field)
	case *[]byte:
		return p.readBinary(field)
	case *[]string:
		return readQueryList(p, field)
	case *[][]byte:
		return readQueryList(p, field)
	case *[]SendEntry:
		return readQueryList(p, field)
	case *[]DeleteEntry:
		return readQueryList(p, field)
	case *[]VisibilityEntry:
		return readQueryList(p, field)
	case *map[string]string:
		return readQueryMap(p, field)
	case *map[string]AttributeValue:
		return readQueryMap(p, field)
	case structure:
		return p.readStructure(field)
	default:
		panic(fmt.Sprintf("protocol: no Query decoder for %T", field))
	}
}

func (p *parameter) requireValue() *Error {
	if !p.hasValue {
		return errMustBe(p.name, "a single value")
	}
	return nil
}

func (p *parameter) readInteger(field **int64) *Error {
	number, valid := parseInteger(p.value)
	if !valid {
		return errMustBe(p.name, "an integer")
	}
	*field = &number
	return nil
}

func (p *parameter) readBinary(field *[]byte) *Error {
	var err error
	*field, err = base64.StdEncoding.AppendDecode(nil, []byte(p.value))
	if err != nil {
		return errMustBe(p.name, "base64")
	}
	return p.requireValue()
}

func readQueryList[T any](p *parameter, list *[]T) *Error {
	elements, refusal := p.elements()
	if refusal != nil {
		return refusal
	}

	for _, element := range elements {
		if len(*list) == maxElements {
			return p.tooManyChildren()
		}

		var value T
		if refusal := element.read(&value); refusal != nil {
			return refusal
		}
		*list = append(*list, value)
	}
	return nil
}

func readQueryMap[T any](p *parameter, entries *map[string]T) *Error {
	elements, refusal := p.elements()
	if refusal != nil {
		return refusal
	}

	for _, element := range elements {
		if len(*entries) == maxElements {
			return p.tooManyChildren()
		}
		name := element.child("Name", "Key", "key")
		if name == nil || !name.hasValue {
			return MissingParameter.Errorf("the parameter %.120q needs a Name or Key", element.name)
		}

		// Some clients omit an empty value.
		var value T
		if parameter := element.child("Value", "value"); parameter != nil {
			if refusal := parameter.read(&value); refusal != nil {
				return refusal
			}
		}
		if refusal := addEntry(entries, name.value, value); refusal != nil {
			return refusal
		}
	}
	return nil
}

// elements returns the elements of a list or map in the order of their indexes. One without an index comes first.
func (p *parameter) elements() ([]*parameter, *Error) {
	unindexed := &parameter{name: p.name, value: p.value, hasValue: p.hasValue}
	var elements []*parameter
	for _, child := range p.children {
		switch {
		case child.part == "member" || child.part == "entry":
			wrapped, refusal := child.elements()
			if refusal != nil {
				return nil, refusal
			}
			elements = append(elements, wrapped...)
		case isIndex(child.part):
			elements = append(elements, child)
		case isWord(child.part):
			unindexed.children = append(unindexed.children, child)
		default:
			return nil, InvalidParameterValue.Errorf("the index in %.120q is invalid; count from 1", child.name)
		}
	}

	slices.SortStableFunc(elements, func(a, b *parameter) int {
		return cmp.Or(cmp.Compare(len(a.part), len(b.part)), strings.Compare(a.part, b.part))
	})
	if unindexed.value != "" || unindexed.children != nil {
		elements = slices.Insert(elements, 0, unindexed)
	}
	return elements, nil
}

func isIndex(part string) bool {
	return part != "" && len(part) <= maxIndexDigits && strings.Trim(part, "0123456789") == ""
}

func isWord(part string) bool {
	return part != "" && !strings.ContainsFunc(part, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	})
}
