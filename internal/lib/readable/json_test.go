package readable_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/lib/readable"
)

var jsonTexts = map[string]string{
	`"R\u0026D \u003cb\u003E caf\u00e9 \ud83d\udc1d"`: `"R&D <b> café 🐝"`,

	`"\\u0026 \\\u0026"`:                  `"\\u0026 \\&"`,
	`"\u0022\u005c\n\u001b\u202e\u00a0"`:  `"\u0022\u005c\n\u001b\u202e\u00a0"`,
	`"\ud83d \udc1d \ud83d\u0026 \ud83d"`: `"\ud83d \udc1d \ud83d& \ud83d"`,
	`\uzzzz \u002 \u+026 \`:               `\uzzzz \u002 \u+026 \`,
}

func TestJSONWritesOutPrintableCharacters(t *testing.T) {
	for text, want := range jsonTexts {
		assert.Equal(t, want, readable.JSON(text))
	}
}

func FuzzJSONKeepsTheValue(f *testing.F) {
	for text := range jsonTexts {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		shown := readable.JSON(text)

		var want, got any
		if json.Unmarshal([]byte(text), &want) == nil {
			require.NoError(t, json.Unmarshal([]byte(shown), &got))
			require.Equal(t, want, got)
		}
	})
}
