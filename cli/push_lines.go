package cli

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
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
	raw, ok := object[field]
	if !ok {
		return "", fmt.Errorf("%s field %q is missing", role, field)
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
