package jsonwire

import "bytes"

// Space has the characters that may stand between tokens.
const Space = " \t\r\n"

// Check returns the first syntax error of a document, or nil.
func Check(data []byte) error {
	var scanner Scanner
	scanner.Reset(data)
	scanner.Raw()
	return scanner.End()
}

// IsBlank reports whether a document has nothing but Space.
func IsBlank(data []byte) bool { return len(bytes.Trim(data, Space)) == 0 }

// IsEmpty reports whether a valid value is absent, null, or an empty string, array or object.
func IsEmpty(raw []byte) bool {
	if raw == nil || string(raw) == "null" || string(raw) == `""` {
		return true
	}

	isContainer := raw[0] == '[' || raw[0] == '{'
	return isContainer && IsBlank(raw[1:len(raw)-1])
}
