// Package yamlfile reads the YAML files that operators write, and reports their mistakes by line.
package yamlfile

import (
	"bytes"
	"io"
	"regexp"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"
)

var (
	lineOfText    = regexp.MustCompile(`[^\r\n]*(\r\n|\r|\n|$)`)
	libraryPrefix = regexp.MustCompile(`^yaml: (line \d+: )?`)
	// Variable matches ${NAME} and ${NAME:-default}.
	Variable = regexp.MustCompile(`\$\{(\w+)(:-[^}]*)?\}`)
	// bracketedPath matches a JSONPath with brackets, such as $.items[0].
	bracketedPath = regexp.MustCompile(`\$[\w.]*(\[[^\]\s]*\][\w.]*)+`)
	// noBreakSpace matches one where YAML needs a space. Text that is copied from a web page often has them.
	noBreakSpace  = regexp.MustCompile(`(^ *|:)\x{a0}`)
	reservedStart = regexp.MustCompile("[:,[-] *[@`%]")
)

// Documents returns the top-level value of each YAML document that is not empty, or the first syntax error.
func Documents(text []byte) ([]*yaml.Node, *Error) {
	documents, err := readDocuments(text)
	if err != nil {
		return nil, syntaxError(text, err)
	}
	return documents, nil
}

func readDocuments(text []byte) ([]*yaml.Node, error) {
	var values []*yaml.Node
	documents := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var document yaml.Node
		err := documents.Decode(&document)
		if err == io.EOF {
			return values, nil
		}
		if err != nil {
			return nil, err
		}

		if len(document.Content) > 0 && document.Content[0].Tag != "!!null" {
			values = append(values, document.Content[0])
		}
	}
}

// syntaxError explains why readDocuments has refused a text.
//
// The library's line number is absent for some errors, and for others belongs to the start of the enclosing block. So
// the line is found by searching for the shortest beginning of the text that has the same error.
func syntaxError(text []byte, err error) *Error {
	lines := lineOfText.FindAll(text, -1)
	complaint := complaintAbout(lines)
	index := sort.Search(len(lines)-1, func(i int) bool { return complaintAbout(lines[:i+1]) == complaint })

	problem := libraryPrefix.ReplaceAllString(err.Error(), "")
	if strings.HasPrefix(problem, "unknown anchor") { // the library quotes the name, which may be a password
		problem = "an alias has no anchor before it; define the anchor, or quote a value that begins with *"
	}

	cause := "invalid YAML: " + problem
	if hint := syntaxHint(problem, lines[:index+1]); hint != "" {
		cause += "; " + hint
	}
	return &Error{Line: index + 1, Cause: cause}
}

// complaintAbout returns the library's error, or "". It adds a first line, on which the library reports no position.
func complaintAbout(lines [][]byte) string {
	_, err := readDocuments(append([]byte("\n"), bytes.Join(lines, nil)...))
	if err == nil {
		return ""
	}
	return err.Error()
}

// syntaxHint returns the remedy for a problem in the last of the lines, or "".
func syntaxHint(problem string, lines [][]byte) string {
	line := lines[len(lines)-1]
	indentation := line[:len(line)-len(bytes.TrimLeft(line, " \t"))]
	inBrackets := strings.HasPrefix(problem, "did not find expected ',' or")

	switch {
	case strings.Contains(problem, "UTF-8"):
		return "save the file as UTF-8"
	case bytes.HasPrefix(line, []byte("```")):
		return "remove the Markdown code fences"
	case noBreakSpace.Match(line):
		return "this line has a no-break space (U+00A0)"
	case len(lines) > 1 && noBreakSpace.Match(lines[len(lines)-2]):
		return "the line above has a no-break space (U+00A0)"
	case inBrackets && isCausedBy(Variable, lines):
		return "inside { } and [ ], ${VARIABLE} needs quotes"
	case inBrackets && isCausedBy(bracketedPath, lines):
		return "inside { } and [ ], a path with brackets needs quotes"
	case inBrackets:
		return ""
	case bytes.ContainsRune(indentation, '\t'):
		return "indent with spaces, not tabs"
	case problem == "found character that cannot start any token" && reservedStart.Match(line):
		return "quote a value that begins with @, ` or %"
	case problem == "found unknown escape character", problem == "did not find expected hexdecimal number":
		return "put a value with backslashes in single quotes"
	case problem == "found unexpected end of stream":
		return "close the quote that opens on this line"
	case strings.HasPrefix(problem, "mapping values are not allowed") && bytes.Count(line, []byte(": ")) > 1:
		return "quote a value that contains a colon and a space"
	case strings.HasPrefix(problem, "mapping values are not allowed"):
		return "check this line's indentation, and that the key above it is followed by a colon and a space"
	}
	return ""
}

// isCausedBy reports whether the matches of a pattern in the last line are what the library cannot read.
func isCausedBy(pattern *regexp.Regexp, lines [][]byte) bool {
	changed, last := slices.Clone(lines), len(lines)-1
	changed[last] = pattern.ReplaceAll(lines[last], []byte("x"))
	if complaintAbout(changed) != complaintAbout(lines) {
		return true
	}

	// A bracket that closes on a later line leaves the same complaint.
	for _, closing := range []string{"}", "]"} {
		end := [][]byte{[]byte(closing)}
		if complaintAbout(slices.Concat(changed, end)) != complaintAbout(slices.Concat(lines, end)) {
			return true
		}
	}
	return false
}
