package api

import (
	"bytes"
	"embed"
	"encoding/json"
	"fmt"
)

var (
	// openAPIText describes the core routes. Tests compare it with the router and with responses.
	//
	//go:embed openapi.json
	openAPIText []byte
	// openAPIFeatures holds the paths and components of each feature.
	//
	//go:embed openapi
	openAPIFeatures embed.FS
)

// openAPI returns the document for this build, on one line.
func openAPI(version string) ([]byte, error) {
	features, err := openAPIFeatures.ReadDir("openapi")
	if err != nil {
		return nil, fmt.Errorf("build OpenAPI document: %w", err)
	}

	quoted, _ := json.Marshal(version) // a string always encodes
	parts := []json.RawMessage{openAPIText, fmt.Appendf(nil, `{"info":{"version":%s}}`, quoted)}
	for _, feature := range features {
		part, err := openAPIFeatures.ReadFile("openapi/" + feature.Name())
		if err != nil {
			return nil, fmt.Errorf("build OpenAPI document: %w", err)
		}
		parts = append(parts, part)
	}

	document, err := mergeJSON(parts)
	if err != nil {
		return nil, fmt.Errorf("build OpenAPI document: %w", err)
	}
	return document, nil
}

// mergeJSON merges objects recursively. Of other values, the last one stays. It takes all values at once, because
// merging them in pairs would parse the growing document again for each, whenever a broker starts.
func mergeJSON(values []json.RawMessage) (json.RawMessage, error) {
	if len(values) == 1 || !bytes.HasPrefix(values[0], []byte("{")) {
		return values[len(values)-1], nil
	}

	members := map[string][]json.RawMessage{}
	for _, value := range values {
		var object map[string]json.RawMessage
		if err := json.Unmarshal(value, &object); err != nil {
			return nil, err
		}
		for name, member := range object {
			members[name] = append(members[name], member)
		}
	}

	merged := map[string]json.RawMessage{}
	for name, candidates := range members {
		member, err := mergeJSON(candidates)
		if err != nil {
			return nil, err
		}
		merged[name] = member
	}
	return json.Marshal(merged)
}
