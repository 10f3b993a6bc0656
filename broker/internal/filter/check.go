package filter

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/theory/jsonpath"

	"waggle/internal/lib/jsonscan"
)

// The members of a message.
const (
	memberKey           = "key"
	memberHeaders       = "headers"
	memberSchemaVersion = "schemaVersion"
	memberPayload       = "payload"
)

const (
	// selectorPrefix makes an expression the filter selector of a path, which is what the library parses.
	selectorPrefix = "$[?"
	// maxInstructions bounds the programs of an expression's regular expressions together.
	maxInstructions = 2000

	membersHint = "a query must begin with @.key, @.headers, @.schemaVersion or @.payload"
)

var (
	libraryError = regexp.MustCompile(`(?s)^jsonpath: (.*) at position (\d+)$`)
	// regexpAtom finds a dot, and the places where a dot is literal: quoted text, an escape and a class.
	regexpAtom = regexp.MustCompile(`(?s)\.|\\Q.*?(?:\\E|$)|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]`)
)

// checkGrammar lets the library judge the expression. It accepts text that closes the selector and opens another, which
// the parser refuses.
func checkGrammar(expression string) error {
	if len(expression) > MaxExpressionBytes {
		reason := fmt.Sprintf("the expression is longer than %d bytes", MaxExpressionBytes)
		return errorAt(expression, MaxExpressionBytes, reason)
	}
	if !utf8.ValidString(expression) {
		return errorAt(expression, jsonscan.FirstInvalid([]byte(expression)), "the expression is not UTF-8")
	}

	_, err := jsonpath.Parse(selectorPrefix + expression + "]")
	if err == nil {
		return nil
	}

	parts := libraryError.FindStringSubmatch(err.Error())
	if parts == nil {
		return errorAt(expression, 0, err.Error())
	}
	position, _ := strconv.Atoi(parts[2]) // it has only digits
	offset := max(position-1-len(selectorPrefix), 0)
	return errorAt(expression, offset, explain(parts[1], expression[min(offset, len(expression)):]))
}

// explain improves the library's reason for common mistakes. rest is the expression from the error on.
func explain(reason, rest string) string {
	unexpected := strings.HasPrefix(reason, "unexpected")
	switch {
	case rest == "" && (unexpected || strings.HasPrefix(reason, "expected")):
		return "the expression is incomplete"
	case reason == "invalid comparison operator":
		return reason + "; use ==, !=, <, <=, > or >="
	case strings.HasSuffix(reason, "value out of range"):
		return reason + "; write an integer beyond 64 bits with .0 at its end"
	case strings.HasPrefix(rest, "-"):
		return "unexpected '-'; write a name with a dash in brackets, as in @.headers['event-type']"
	case reason == "unexpected identifier":
		return reason + "; quote strings, join conditions with && or ||, and begin queries with @"
	case unexpected && strings.IndexAny(rest, "=<>") == 0:
		return reason + "; only single values can be compared, so test a list as in @.payload.tags[?@ == 'a']"
	}
	return reason
}

// checkMember refuses a query of the message that can select nothing in any message. It returns the type of the result
// if that is fixed, or the reason.
func checkMember(steps []step) (result kind, reason string) {
	if len(steps) == 0 || !steps[0].isName() {
		return kindNothing, membersHint
	}

	name, rest := string(steps[0].selectors[0].name), steps[1:]
	switch {
	case name == memberPayload:
		return kindNothing, ""
	case name == memberKey && len(rest) == 0:
		return kindString, ""
	case name == memberSchemaVersion && len(rest) == 0:
		return kindNumber, ""
	case name == memberKey || name == memberSchemaVersion:
		return kindNothing, "@." + name + " has no members"
	case name != memberHeaders:
		const format = "a message has no member %.40q; %s, and the payload's fields are under @.payload"
		return kindNothing, fmt.Sprintf(format, name, membersHint)
	case len(rest) == 0:
		return kindHeaders, ""
	case len(rest) == 1:
		return kindString, ""
	}
	return kindNothing, "a header is a string and has no members; write a name with a dot as in @.headers['a.b']"
}

func (s step) isName() bool {
	return !s.descendant && len(s.selectors) == 1 && s.selectors[0].selection == byName
}

// checkTypes returns a reason if a member of the message is compared with a literal of another type.
func checkTypes(member, literal *operand) string {
	if member.source != fromQuery || literal.source != fromLiteral {
		return ""
	}

	switch fixed := member.query.kind; {
	case fixed == kindNothing || fixed == literal.literal.kind:
		return ""
	case literal.literal.kind == kindNull:
		return "a missing key, header or schema version is not null; test for it as in !@.key"
	case fixed == kindString:
		return "keys and headers are strings; put the value in quotes"
	case fixed == kindNumber:
		return "@.schemaVersion is a number; compare it with a number without quotes"
	}
	return "@.headers is an object; compare one header, as in @.headers.region"
}

// compileRegexp returns the program for match(), which is anchored, or for search(), and its size.
func compileRegexp(pattern string, anchored bool) (*regexp.Regexp, int, error) {
	text := normalize(pattern)
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, 0, err
	}
	if anchored {
		parts := []*syntax.Regexp{{Op: syntax.OpBeginText}, tree, {Op: syntax.OpEndText}}
		tree = &syntax.Regexp{Op: syntax.OpConcat, Sub: parts}
		text = `\A(?:` + text + `)\z` // printing the tree instead would take milliseconds for each dot
	}

	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return nil, 0, err
	}
	compiled, err := regexp.Compile(text)
	return compiled, len(program.Inst), err
}

// normalize makes a dot match neither \n nor \r, as RFC 9485 requires. It works on the text, because a parsed pattern
// does not tell a dot from an equivalent class. It also closes quoted text, so that the result can be put in a group.
func normalize(pattern string) string {
	return regexpAtom.ReplaceAllStringFunc(pattern, func(atom string) string {
		if atom == "." {
			return `[^\n\r]`
		}
		if strings.HasPrefix(atom, `\Q`) && !strings.HasSuffix(atom, `\E`) {
			return atom + `\E`
		}
		return atom
	})
}
