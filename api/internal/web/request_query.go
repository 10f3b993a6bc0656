package web

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// Of returns nil for an operation whose requests are not checked.
func (s Shapes) Of(method string, r *Route) *Shape {
	if r.Probe || r.Neutral || slices.Contains(uncheckedRoutes, r.Pattern) {
		return nil
	}
	if method == http.MethodHead {
		method = http.MethodGet
	}
	return s[operation{method, r.Pattern}]
}

// CheckQuery refuses unknown and repeated parameters, and values that are not of their parameter's type. After false,
// the request has been answered.
func (x *Exchange) CheckQuery() bool {
	if x.R.URL.RawQuery == "" || x.Shape == nil || x.Shape.ownQuery {
		return true
	}
	return x.Accept(x.Shape.ignoredParameter(x.R.URL.RawQuery))
}

func (s *Shape) ignoredParameter(query string) *IgnoredError {
	seen := make([]bool, len(s.parameters))
	for pair := range strings.SplitSeq(query, "&") {
		name, value, hasValue := strings.Cut(pair, "=")
		name = PercentDecode(name, true)
		index := slices.Index(s.parameterNames.Names, name)
		isEmpty := pair == "" || hasValue && value == ""

		switch {
		case index < 0 && !isEmpty && !slices.Contains(s.parameterNames.Tolerated, name):
			return s.unknownParameter(name)
		case index < 0 || s.ownValues:
			continue
		case seen[index] && s.parameters[index].Schema.Type != "array":
			return &IgnoredError{Problem: "duplicate field `" + name + "` in the query string", Remedy: "send it once"}
		}

		seen[index] = true
		kind := s.parameters[index].Schema.Type
		if wanted := wantedValue(PercentDecode(value, true), kind); wanted != "" && !isEmpty {
			return &IgnoredError{Problem: name + ": invalid " + kind, Remedy: "use " + wanted}
		}
	}
	return nil
}

func (s *Shape) unknownParameter(name string) *IgnoredError {
	remedy := s.parameterNames.Remedy(name, "parameters")
	if slices.Contains(s.body.Names, name) {
		remedy = "send it in the body"
	}
	return UnknownName(name, "a parameter of this route", remedy)
}

// wantedValue describes the values of a type, or returns "" if the value is one of them.
func wantedValue(value, kind string) string {
	switch kind {
	case "integer":
		if n, err := strconv.Atoi(value); err != nil || n < 0 {
			return "a whole number of 0 or more"
		}
	case "boolean":
		if !slices.Contains([]string{"true", "false", "1", "0", "yes", "no"},
			strings.ToLower(strings.TrimSpace(value))) {
			return "true or false"
		}
	}
	return ""
}
