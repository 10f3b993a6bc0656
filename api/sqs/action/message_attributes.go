package action

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"waggle/api/sqs/protocol"
	"waggle/broker/segment"
)

const (
	maxAttributes = 10
	// maxAttributeNameBytes also applies to the type.
	maxAttributeNameBytes = 256

	// A number has up to maxNumberDigits significant digits, and a magnitude between these powers of ten.
	maxNumberDigits = 38
	minNumberPower  = -128
	maxNumberPower  = 126

	typeString = "String"
	typeNumber = "Number"
	typeBinary = "Binary"

	traceHeaderName     = "AWSTraceHeader"
	maxTraceHeaderBytes = 4096
)

// baseType returns a data type without its label.
func baseType(dataType string) string {
	base, _, _ := strings.Cut(dataType, ".")
	return base
}

// parseAttributes validates a sender's attributes, and sorts them by name.
func parseAttributes(values map[string]protocol.AttributeValue) ([]segment.Attribute, error) {
	if len(values) > maxAttributes {
		return nil, protocol.InvalidParameterValue.Errorf("a message can have at most %d attributes", maxAttributes)
	}

	var attributes []segment.Attribute
	for name, value := range values {
		attributes = append(attributes, attributeOf(name, value))
	}
	sortAttributes(attributes)

	for _, attribute := range attributes {
		if err := checkAttribute(attribute); err != nil {
			return nil, err
		}
		if err := checkMembers(attribute.Name, values[attribute.Name]); err != nil {
			return nil, err
		}
	}
	return attributes, nil
}

func attributeOf(name string, value protocol.AttributeValue) segment.Attribute {
	attribute := segment.Attribute{Name: name, Type: value.DataType, Value: value.BinaryValue}
	if baseType(value.DataType) != typeBinary {
		attribute.Value = []byte(value.StringValue)
	}
	return attribute
}

func sortAttributes(attributes []segment.Attribute) {
	slices.SortFunc(attributes, func(a, b segment.Attribute) int { return strings.Compare(a.Name, b.Name) })
}

// checkMembers refuses values that would not be stored.
func checkMembers(name string, value protocol.AttributeValue) error {
	switch {
	case len(value.StringListValues) > 0 || len(value.BinaryListValues) > 0:
		return protocol.UnsupportedOperation.Errorf("attribute %.80q has a list of values; send one value", name)
	case value.StringValue != "" && len(value.BinaryValue) > 0:
		return protocol.InvalidParameterValue.Errorf("attribute %.80q has two values; send one", name)
	default:
		return nil
	}
}

// checkAttribute applies the rules of SQS.
func checkAttribute(attribute segment.Attribute) error {
	name, base := attribute.Name, baseType(attribute.Type)
	switch {
	case !validAttributeName(name):
		return protocol.InvalidParameterValue.Errorf("attribute name %.80q is invalid: "+
			"use up to 256 bytes of letters, "+
			"digits, hyphens, underscores and single inner dots, without the prefix AWS. or Amazon.", name)
	case !validAttributeType(attribute.Type):
		return protocol.InvalidParameterValue.Errorf("attribute %.80q needs the type String, Number or Binary, "+
			"optionally followed by a dot and a label, in up to 256 bytes", name)
	case len(attribute.Value) == 0:
		return protocol.InvalidParameterValue.Errorf("attribute %.80q needs a non-empty value of type %s", name, base)
	case base == typeString && !allowedText(string(attribute.Value)):
		return protocol.InvalidMessageContents.Errorf("attribute %.80q has a character that SQS forbids; "+
			"use the type Binary", name)
	case base == typeNumber && !validNumber(string(attribute.Value)):
		return protocol.InvalidParameterValue.Errorf("attribute %.80q must be a decimal number with up to 38 digits, "+
			"between 1e-128 and 1e126", name)
	default:
		return nil
	}
}

func validAttributeName(name string) bool {
	if len(name) > maxAttributeNameBytes {
		return false
	}

	prefix, _, dotted := strings.Cut(name, ".")
	if dotted && (strings.EqualFold(prefix, "AWS") || strings.EqualFold(prefix, "Amazon")) {
		return false
	}

	for part := range strings.SplitSeq(name, ".") {
		if part == "" || strings.ContainsFunc(part, isForeignToAttributeNames) {
			return false
		}
	}
	return true
}

// isForeignToAttributeNames admits letters and digits outside ASCII, as AWS does despite its documentation. It admits
// none above U+FFFF: SDKs that sort names as UTF-16 would compute another digest of the attributes than the others.
func isForeignToAttributeNames(r rune) bool {
	isAllowed := unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || r == '_'
	return !isAllowed || r > 0xffff
}

func validAttributeType(dataType string) bool {
	base, label, labelled := strings.Cut(dataType, ".")
	if len(dataType) > maxAttributeNameBytes || labelled && (label == "" || !allowedText(label)) {
		return false
	}
	return base == typeString || base == typeNumber || base == typeBinary
}

var numberPattern = regexp.MustCompile(`^[+-]?([0-9]*)(?:\.([0-9]*))?(?:[eE]([+-]?[0-9]{1,6}))?$`)

func validNumber(text string) bool {
	match := numberPattern.FindStringSubmatch(text)
	if match == nil || match[1]+match[2] == "" {
		return false
	}

	fraction := match[2]
	digits := strings.TrimLeft(match[1]+fraction, "0")
	significant := strings.TrimRight(digits, "0")
	if significant == "" {
		return true
	}

	exponent, _ := strconv.Atoi(match[3]) // 0 if there is none
	power := exponent + len(digits) - len(fraction) - 1
	belowMax := power < maxNumberPower || power == maxNumberPower && significant == "1"
	return len(significant) <= maxNumberDigits && power >= minNumberPower && belowMax
}

// parseTraceHeader returns the only system attribute that a sender may set.
func parseTraceHeader(values map[string]protocol.AttributeValue) (string, error) {
	if len(values) == 0 {
		return "", nil
	}

	value := values[traceHeaderName]
	if len(values) > 1 || value.DataType != typeString || !validTraceHeader(value.StringValue) {
		return "", protocol.InvalidParameterValue.Errorf("the only system attribute that can be sent is %s, "+
			"a String of 1 to %d bytes", traceHeaderName, maxTraceHeaderBytes)
	}
	return value.StringValue, checkMembers(traceHeaderName, value)
}

func validTraceHeader(text string) bool {
	return text != "" && len(text) <= maxTraceHeaderBytes && allowedText(text)
}
