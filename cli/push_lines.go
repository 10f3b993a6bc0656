package cli

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// lineID is the transaction id of a line: the same for the same source, number and text, always.
func lineID(source string, line int64, text []byte) string {
	sum := sha256.Sum256(append([]byte(source+"\x00"+strconv.FormatInt(line, 10)+"\x00"), text...))
	return hex.EncodeToString(sum[:16])
}

// fieldOf is the text of a top-level field: a string's content, or a number or bool as it stands.
func fieldOf(text []byte, role, field string) (string, error) {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(text, &object); err != nil || object == nil {
		return "", fmt.Errorf("not a JSON object: cannot read %s field %q", role, field)
	}
	raw, err := findField(object, field)
	if err != nil {
		return "", fmt.Errorf("%s field %q %w", role, field, err)
	}
	var value any
	if err := json.Unmarshal(raw, &value); err != nil {
		return "", fmt.Errorf("read field %q: %w", field, err)
	}
	switch v := value.(type) {
	case string:
		if v == "" {
			return "", fmt.Errorf("%s field %q is empty", role, field)
		}
		return v, nil
	case float64, bool:
		return string(raw), nil
	}
	return "", fmt.Errorf("%s field %q must be a string, number or boolean", role, field)
}

// wordSeparators removes what headers put between words.
var wordSeparators = strings.NewReplacer(" ", "", "_", "", "-", "")

// findField returns the field with that name, or else the only one whose name differs just in case and word separators.
// Its error continues a sentence about the name.
func findField(object map[string]json.RawMessage, name string) (json.RawMessage, error) {
	if raw, found := object[name]; found {
		return raw, nil
	}
	if len(object) == 0 {
		return nil, errors.New("is missing")
	}

	names := slices.Sorted(maps.Keys(object))
	var matches []string
	for _, other := range names {
		if strings.EqualFold(wordSeparators.Replace(other), wordSeparators.Replace(name)) {
			matches = append(matches, other)
		}
	}

	switch len(matches) {
	case 0:
		return nil, fmt.Errorf("is missing; the fields are %.200s", strings.Join(names, ", "))
	case 1:
		return object[matches[0]], nil
	default:
		return nil, fmt.Errorf("could be %q or %q; name one of them exactly", matches[0], matches[1])
	}
}
