package jsonata

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

const (
	// maxSafeInteger is the last integer that a JavaScript number tells apart from its neighbours.
	maxSafeInteger = 1<<53 - 1
	// maxNesting bounds the arrays and objects of a payload.
	maxNesting = 1000
)

// quoteLarge replaces each large number in valid JSON by a string that begins with marker.
func quoteLarge(text, marker string) (string, error) {
	return rewrite(text, func(token string) (string, error) {
		if isLarge(token) {
			return `"` + marker + token + `"`, nil
		}
		return token, nil
	})
}

// unquoteLarge reverses quoteLarge. Any other large number has been computed, so it may have lost digits.
func unquoteLarge(text, marker string) (string, error) {
	return rewrite(text, func(token string) (string, error) {
		if isLarge(token) {
			return "", fmt.Errorf("the computed number %s is beyond 2^53 and may have lost digits", token)
		}
		if token[0] == '"' && strings.HasPrefix(token[1:], marker) {
			return token[1+len(marker) : len(token)-1], nil
		}
		return token, nil
	})
}

func isLarge(token string) bool {
	if token[0] == '"' || len(token) < 16 && !strings.ContainsAny(token, "eE") {
		return false
	}

	number, _ := strconv.ParseFloat(token, 64) // infinite if it is out of range
	return math.Abs(number) > maxSafeInteger
}

// rewrite replaces the strings and numbers of valid JSON.
func rewrite(text string, replace func(token string) (string, error)) (string, error) {
	var result strings.Builder
	copied, depth := 0, 0
	for i := 0; i < len(text); {
		end := tokenEnd(text, i)

		switch first := text[i]; {
		case first == '[' || first == '{':
			depth++
		case first == ']' || first == '}':
			depth--
		case first == '"' || startsNumber(first):
			replacement, err := replace(text[i:end])
			if err != nil {
				return "", err
			}
			if replacement != text[i:end] {
				result.WriteString(text[copied:i])
				result.WriteString(replacement)
				copied = end
			}
		}

		if depth > maxNesting {
			return "", fmt.Errorf("the JSON is nested more than %d levels deep", maxNesting)
		}
		i = end
	}

	if copied == 0 {
		return text, nil
	}
	result.WriteString(text[copied:])
	return result.String(), nil
}

// tokenEnd returns the end of the string, number or other byte that begins at start.
func tokenEnd(text string, start int) int {
	end := start + 1
	switch {
	case text[start] == '"':
		for end < len(text) && text[end] != '"' {
			if text[end] == '\\' {
				end++
			}
			end++
		}
		return min(end+1, len(text))
	case startsNumber(text[start]):
		for end < len(text) && strings.IndexByte("0123456789.eE+-", text[end]) >= 0 {
			end++
		}
	}
	return end
}

func startsNumber(c byte) bool { return c == '-' || c >= '0' && c <= '9' }
