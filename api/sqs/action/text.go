package action

import "unicode/utf8"

// allowedRune reports whether SQS, like XML, allows the character in a message.
func allowedRune(r rune) bool {
	return r >= ' ' && r != 0xfffe && r != 0xffff || r == '\t' || r == '\n' || r == '\r'
}

// allowedText reports whether the text is UTF-8 and has only allowed characters.
func allowedText(text string) bool {
	for _, r := range text {
		if !allowedRune(r) {
			return false
		}
	}
	return utf8.ValidString(text)
}
