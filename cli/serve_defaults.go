package cli

import (
	"encoding/json"
	"strings"
	"unicode"
)

// queueDefaults turns the value of --default-queue-options, a JSON object or name=value pairs, into a JSON object.
func queueDefaults(text string) (string, error) {
	if text = strings.TrimSpace(text); text == "" || text[0] == '{' {
		return text, nil
	}
	options, err := parseOptions(strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }))
	if err != nil {
		return "", err
	}
	document, err := json.Marshal(options)
	return string(document), err
}
