package api

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"waggle/api/jsonwire"
)

// refuseBodies makes the operations of a route that take no body check that they have none.
func (s *Server) refuseBodies(r *route) {
	for method, handle := range r.methods {
		if shape := s.shapeOf(method, r); shape == nil || shape.hasBody {
			continue
		}

		r.methods[method] = func(x *exchange) {
			if x.r.ContentLength != 0 { // an unread body would also hide from a long poll that its client has left
				b := x.readBody()
				if b == nil {
					return
				}
				b.release()
			}
			handle(x)
		}
	}
}

// checkBody refuses unknown and repeated fields. It leaves syntax errors to the handler. After false, the request has
// been answered.
func (x *exchange) checkBody(data []byte) bool {
	if x.shape == nil || blankJSON(data) {
		return true
	}
	if x.shape.anyBody {
		if problem := objectProblem(data); problem != "" {
			return x.accept(&ignoredError{problem: problem, remedy: "correct it, or send none"})
		}
	}

	walk := bodyWalk{request: x.shape}
	walk.scanner.Reset(data)
	return x.accept(walk.value(x.shape.body))
}

// objectProblem says why a body is neither a JSON object nor null. It is empty for those.
func objectProblem(data []byte) string {
	const problem = "the body is no JSON object"
	if err := checkJSON(data); err != nil {
		return fmt.Sprintf("%s (%v)", problem, err)
	}

	data = bytes.Trim(data, jsonSpace)
	if isAbsent(data) || data[0] == '{' {
		return ""
	}
	return problem
}

// bodyWalk compares one body with its shape, up to the first problem.
type bodyWalk struct {
	request *requestShape
	scanner jsonwire.Scanner
	// path leads to the current value.
	path []pathStep
}

// pathStep is a field, or else an element of an array.
type pathStep struct {
	field string
	index int
}

func (w *bodyWalk) value(shape *valueShape) *ignoredError {
	first := w.scanner.Peek()
	switch {
	case shape != nil && first == '{' && (len(shape.names) > 0 || shape.element == nil):
		return w.object(shape)
	case shape != nil && first == '[' && shape.element != nil:
		return w.array(shape.element)
	}
	w.scanner.Raw()
	return nil
}

func (w *bodyWalk) child(step pathStep, shape *valueShape) *ignoredError {
	w.path = append(w.path, step)
	ignored := w.value(shape)
	w.path = w.path[:len(w.path)-1]
	return ignored
}

func (w *bodyWalk) array(element *valueShape) *ignoredError {
	w.scanner.BeginArray()
	for index := 0; w.scanner.NextElement(); index++ {
		if ignored := w.child(pathStep{index: index}, element); ignored != nil {
			return ignored
		}
	}
	return nil
}

func (w *bodyWalk) object(shape *valueShape) *ignoredError {
	seen := make([]bool, len(shape.names))
	w.scanner.BeginObject()
	for key, ok := w.scanner.NextKey(); ok; key, ok = w.scanner.NextKey() {
		var ignored *ignoredError
		index := slices.IndexFunc(shape.names, func(name string) bool { return name == string(key) })
		switch {
		case index < 0:
			ignored = w.unknown(shape, string(key))
		case seen[index]:
			ignored = repeatedName(shape.names[index], w.place())
		default:
			seen[index] = true
			name := shape.names[index]
			ignored = w.child(pathStep{field: name}, shape.members[name])
		}

		if ignored != nil {
			return ignored
		}
	}
	return nil
}

// unknown consumes the value of a field that the shape lacks.
func (w *bodyWalk) unknown(shape *valueShape, name string) *ignoredError {
	value := w.scanner.Raw()
	asksForNothing := isEmptyValue(value) && !w.request.resets
	if value == nil || w.request.ownNames || asksForNothing || slices.Contains(shape.tolerated, name) {
		return nil
	}
	return unknownName(name, "a field of "+w.place(), w.remedy(shape, name))
}

func (w *bodyWalk) remedy(shape *valueShape, name string) string {
	if slices.Contains(w.request.parameterNames.names, name) {
		return "send it in the query string"
	}
	for _, field := range shape.names {
		list := shape.members[field]
		if list != nil && list.element != nil && slices.Contains(list.element.names, name) {
			return "set it in each element of " + field
		}
	}
	return shape.remedy(name, "fields")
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

// seenKeys lets the decoder of a hot route notice a repeated key of one object. It has a bit for each hash. Two known
// keys with the same hash would only cost the pass of checkBody.
type seenKeys uint64

// repeats adds the key, and reports whether it may have been added before.
func (s *seenKeys) repeats(key []byte) bool {
	if len(key) == 0 {
		return true
	}

	hash := uint(len(key)) + 7*uint(key[0]) + uint(key[len(key)-1])
	bit := seenKeys(1) << (hash % 64)
	seen := *s&bit != 0
	*s |= bit
	return seen
}

// mayRepeatKey reports whether a JSON value is an object that may have a key twice.
func mayRepeatKey(raw []byte) bool {
	var scanner jsonwire.Scanner
	var seen seenKeys
	scanner.Reset(raw)
	scanner.BeginObject()
	for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
		if seen.repeats(key) {
			return true
		}
		scanner.Raw()
	}
	return false
}
