package api

import (
	"bytes"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

var (
	// openAPIText describes the core routes. Tests compare it with the router and with responses.
	//
	//go:embed openapi.json
	openAPIText []byte
	// openAPIFeatures holds the paths and components of each optional feature.
	//
	//go:embed openapi
	openAPIFeatures embed.FS
)

// openAPI returns the document for this build and the given features, on one line.
func openAPI(version string, features ...string) ([]byte, error) {
	quoted, _ := json.Marshal(version) // a string always encodes
	document, err := mergeJSON(openAPIText, fmt.Appendf(nil, `{"info":{"version":%s}}`, quoted))
	for i := 0; i < len(features) && err == nil; i++ {
		var addition []byte
		if addition, err = openAPIFeatures.ReadFile("openapi/" + features[i] + ".json"); err == nil {
			document, err = mergeJSON(document, addition)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("build OpenAPI document: %w", err)
	}
	return document, nil
}

// mergeJSON merges objects recursively. Any other value is replaced by the addition.
func mergeJSON(base, addition []byte) (merged []byte, err error) {
	if !bytes.HasPrefix(base, []byte("{")) {
		return addition, nil
	}
	var into, from map[string]json.RawMessage
	if err := errors.Join(json.Unmarshal(base, &into), json.Unmarshal(addition, &from)); err != nil {
		return nil, err
	}
	for name, value := range from {
		if into[name], err = mergeJSON(into[name], value); err != nil {
			return nil, err
		}
	}
	return json.Marshal(into)
}

// showOpenAPI is GET /api/v1/openapi.json.
func (s *Server) showOpenAPI(x *exchange) { x.json(http.StatusOK, s.openAPI) }
