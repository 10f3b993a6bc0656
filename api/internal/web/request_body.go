package web

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"waggle/api/jsonwire"
)

// RefuseBodies makes the operations of a route that take no body check that they have none.
func (s Shapes) RefuseBodies(r *Route) {
	for method, handle := range r.Methods {
		if shape := s.Of(method, r); shape == nil || shape.hasBody {
			continue
		}

		r.Methods[method] = func(x *Exchange) {
			if x.R.ContentLength != 0 { // an unread body would also hide from a long poll that its client has left
				b := x.ReadBody()
				if b == nil {
					return
				}
				b.Release()
			}
			handle(x)
		}
	}
}

// CheckBody refuses unknown and repeated fields. It leaves syntax errors to the handler. After false, the request has
// been answered.
func (x *Exchange) CheckBody(data []byte) bool {
	if x.Shape == nil || jsonwire.IsBlank(data) {
		return true
	}
	if x.Shape.anyBody {
		if problem := objectProblem(data); problem != "" {
			return x.Accept(&IgnoredError{Problem: problem, Remedy: "correct it, or send none"})
		}
	}

	walk := bodyWalk{request: x.Shape}
	walk.scanner.Reset(data)
	return x.Accept(walk.value(x.Shape.body))
}

// objectProblem says why a body is neither a JSON object nor null. It is empty for those.
func objectProblem(data []byte) string {
	const problem = "the body is no JSON object"
	if err := jsonwire.Check(data); err != nil {
		return fmt.Sprintf("%s (%v)", problem, err)
	}

	data = bytes.Trim(data, jsonwire.Space)
	if string(data) == "null" || data[0] == '{' {
		return ""
	}
	return problem
}

// bodyWalk compares one body with its shape, up to the first problem.
type bodyWalk struct {
	request *Shape
	scanner jsonwire.Scanner
	// path leads to the current value.
	path []pathStep
}

// pathStep is a field, or else an element of an array.
type pathStep struct {
	field string
	index int
}

func (w *bodyWalk) value(shape *valueShape) *IgnoredError {
	first := w.scanner.Peek()
	switch {
	case shape != nil && first == '{' && (len(shape.Names) > 0 || shape.element == nil):
		return w.object(shape)
	case shape != nil && first == '[' && shape.element != nil:
		return w.array(shape.element)
	}
	w.scanner.Raw()
	return nil
}

func (w *bodyWalk) child(step pathStep, shape *valueShape) *IgnoredError {
	w.path = append(w.path, step)
	ignored := w.value(shape)
	w.path = w.path[:len(w.path)-1]
	return ignored
}

func (w *bodyWalk) array(element *valueShape) *IgnoredError {
	w.scanner.BeginArray()
	for index := 0; w.scanner.NextElement(); index++ {
		if ignored := w.child(pathStep{index: index}, element); ignored != nil {
			return ignored
		}
	}
	return nil
}

func (w *bodyWalk) object(shape *valueShape) *IgnoredError {
	seen := make([]bool, len(shape.Names))
	w.scanner.BeginObject()
	for key, ok := w.scanner.NextKey(); ok; key, ok = w.scanner.NextKey() {
		var ignored *IgnoredError
		index := slices.IndexFunc(shape.Names, func(name string) bool { return name == string(key) })
		switch {
		case index < 0:
			ignored = w.unknown(shape, string(key))
		case seen[index]:
			ignored = RepeatedName(shape.Names[index], w.place())
		default:
			seen[index] = true
			name := shape.Names[index]
			ignored = w.child(pathStep{field: name}, shape.members[name])
		}

		if ignored != nil {
			return ignored
		}
	}
	return nil
}

// unknown consumes the value of a field that the shape lacks.
func (w *bodyWalk) unknown(shape *valueShape, name string) *IgnoredError {
	value := w.scanner.Raw()
	asksForNothing := jsonwire.IsEmpty(value) && !w.request.resets
	if value == nil || w.request.ownNames || asksForNothing || slices.Contains(shape.Tolerated, name) {
		return nil
	}
	return UnknownName(name, "a field of "+w.place(), w.remedy(shape, name))
}

func (w *bodyWalk) remedy(shape *valueShape, name string) string {
	if slices.Contains(w.request.parameterNames.Names, name) {
		return "send it in the query string"
	}
	for _, field := range shape.Names {
		list := shape.members[field]
		if list != nil && list.element != nil && slices.Contains(list.element.Names, name) {
			return "set it in each element of " + field
		}
	}
	return shape.Remedy(name, "fields")
}

// place names the current value, as in items[2].wire.
func (w *bodyWalk) place() string {
	if len(w.path) == 0 {
		return "the body"
	}

	var place strings.Builder
	for _, step := range w.path {
		if step.field == "" {
			fmt.Fprintf(&place, "[%d]", step.index)
		} else {
			place.WriteString("." + step.field)
		}
	}
	return strings.TrimPrefix(place.String(), ".")
}

// SeenKeys lets the decoder of a hot route notice a repeated key of one object. It has a bit for each hash. Two known
// keys with the same hash would only cost the pass of CheckBody.
type SeenKeys uint64

// Repeats adds the key, and reports whether it may have been added before.
func (s *SeenKeys) Repeats(key []byte) bool {
	if len(key) == 0 {
		return true
	}

	hash := uint(len(key)) + 7*uint(key[0]) + uint(key[len(key)-1])
	bit := SeenKeys(1) << (hash % 64)
	seen := *s&bit != 0
	*s |= bit
	return seen
}

// MayRepeatKey reports whether a JSON value is an object that may have a key twice.
func MayRepeatKey(raw []byte) bool {
	var scanner jsonwire.Scanner
	var seen SeenKeys
	scanner.Reset(raw)
	scanner.BeginObject()
	for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
		if seen.Repeats(key) {
			return true
		}
		scanner.Raw()
	}
	return false
}
