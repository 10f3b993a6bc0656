package api

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// shapeOf returns nil for an operation whose requests are not checked.
func (s *Server) shapeOf(method string, r *route) *requestShape {
	if r.probe || r.neutral || slices.Contains(uncheckedRoutes, r.pattern) {
		return nil
	}
	if method == http.MethodHead {
		method = http.MethodGet
	}
	return s.shapes[operation{method, r.pattern}]
}

// isForwarded reports whether a peer repeats a request for an ephemeral queue. That peer has checked the client's
// request by the rules of its own release, and adds fields.
func (x *exchange) isForwarded() bool {
	return strings.HasPrefix(x.pattern, "/api/v1/ephemeral/") && x.r.Header.Get(ForwardedHeader) != ""
}

// checkQuery refuses unknown and repeated parameters, and values that are not of their parameter's type. After false,
// the request has been answered.
func (x *exchange) checkQuery() bool {
	if x.r.URL.RawQuery == "" || x.shape == nil || x.shape.ownQuery {
		return true
	}
	return x.accept(x.shape.ignoredParameter(x.r.URL.RawQuery))
}

func (s *requestShape) ignoredParameter(query string) *ignoredError {
	seen := make([]bool, len(s.parameters))
	for pair := range strings.SplitSeq(query, "&") {
		name, value, hasValue := strings.Cut(pair, "=")
		name = percentDecode(name, true)
		index := slices.Index(s.parameterNames.names, name)
		isEmpty := pair == "" || hasValue && value == ""

		switch {
		case index < 0 && !isEmpty && !slices.Contains(s.parameterNames.tolerated, name):
			return s.unknownParameter(name)
		case index < 0 || s.ownValues:
			continue
		case seen[index] && s.parameters[index].Schema.Type != "array":
			return &ignoredError{problem: "duplicate field `" + name + "` in the query string", remedy: "send it once"}
		}

		seen[index] = true
		kind := s.parameters[index].Schema.Type
		if wanted := wantedValue(percentDecode(value, true), kind); wanted != "" && !isEmpty {
			return &ignoredError{problem: name + ": invalid " + kind, remedy: "use " + wanted}
		}
	}
	return nil
}

func (s *requestShape) unknownParameter(name string) *ignoredError {
	remedy := s.parameterNames.remedy(name, "parameters")
	if slices.Contains(s.body.names, name) {
		remedy = "send it in the body"
	}
	return unknownName(name, "a parameter of this route", remedy)
}

// wantedValue describes the values of a type, or returns "" if the value is one of them.
func wantedValue(value, kind string) string {
	switch kind {
	case "integer":
		if n, err := strconv.Atoi(value); err != nil || n < 0 {
			return "a whole number of 0 or more"
		}
	case "boolean":
		if !slices.Contains([]string{"true", "false", "1", "0", "yes", "no"}, keyword(value)) {
			return "true or false"
		}
	}
	return ""
}
