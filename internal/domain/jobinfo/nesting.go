package jobinfo

import (
	"bytes"
	"fmt"
	"slices"

	"waggle/internal/lib/jsonscan"
)

// maxNesting is below jsonscan.MaxDepth, which on some routes also counts the levels of the request around a value.
const maxNesting = 500

// CheckNesting refuses a result or progress that is nested too deeply. The value must be valid JSON. The error's text
// follows the name of the field.
func CheckNesting(value []byte) error {
	if bytes.Count(value, []byte("["))+bytes.Count(value, []byte("{")) <= maxNesting {
		return nil
	}

	const spare = jsonscan.MaxDepth - maxNesting
	wrapped := slices.Concat(bytes.Repeat([]byte("["), spare), value, bytes.Repeat([]byte("]"), spare))
	if jsonscan.Check(wrapped) != nil {
		return fmt.Errorf("must be nested at most %d levels deep", maxNesting)
	}
	return nil
}
