package dashboard

import (
	"bytes"
	"encoding/json"
	"io"

	"waggle/internal/lib/readable"
)

// jsonPreview shows the beginning of a document in a table.
func jsonPreview(data []byte) cell {
	const enough = 2000 // for a preview whose characters are all escaped
	start := readable.JSON(string(data[:min(len(data), enough)]))
	return preview([]byte(visible(start)))
}

// indented keeps numbers exact. Indentation grows with the square of the depth, so large or deep JSON is left as it is.
func indented(data []byte) string {
	const limit = 256 << 10
	var out bytes.Buffer
	if len(data) > limit || tooDeep(data) || json.Indent(&out, data, "", "  ") != nil {
		return readable.JSON(shorten(string(data), limit))
	}
	return readable.JSON(out.String())
}

func tooDeep(data []byte) bool {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	for depth := 0; depth <= 24; {
		switch token, err := decoder.Token(); {
		case err != nil:
			return err != io.EOF
		case token == json.Delim('[') || token == json.Delim('{'):
			depth++
		case token == json.Delim(']') || token == json.Delim('}'):
			depth--
		}
	}
	return true
}
