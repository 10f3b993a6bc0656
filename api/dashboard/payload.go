package dashboard

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"waggle/client"
)

// These bound what a page shows of one message.
const (
	dumpBytes      = 4 << 10
	textRunes      = 64 << 10
	previewRunes   = 100
	inlineBytes    = 32
	shownHeaders   = 100
	base64KeyBytes = 1024
)

func encodingOf(wire *client.Wire) client.Encoding {
	if wire == nil {
		return ""
	}
	return wire.Encoding
}

func originalBytes(data []byte, wire *client.Wire) []byte {
	record := client.Record{Data: data, Wire: wire}
	return record.Bytes()
}

// payloadPreview shows the beginning of a payload in a table.
func payloadPreview(data []byte, wire *client.Wire) cell {
	content := originalBytes(data, wire)
	length := size(int64(len(content))).Text

	switch encodingOf(wire) {
	case "":
		return jsonPreview(data)
	case client.EncodingNull:
		return cell{Text: "(no value)", Class: "mono"}
	case client.EncodingText:
		start := visible(shorten(string(content), previewRunes))
		return cell{Text: fmt.Sprintf("(text, %s) %s", length, start), Class: "mono"}
	default:
		return cell{Text: fmt.Sprintf("(binary, %s) %s", length, hexText(content)), Class: "mono"}
	}
}

// showPayload adds the section that shows a payload.
func (v *visit) showPayload(data []byte, wire *client.Wire) {
	content := originalBytes(data, wire)
	length := number(len(content)).Text

	switch encodingOf(wire) {
	case "":
		v.section("Payload").Code = indented(data)
	case client.EncodingNull:
		v.section("Payload").Code = "(no value)"
	case client.EncodingText:
		s := v.section("Payload: text, "+length+" bytes").orElse(choose(len(content) == 0, "Empty.", ""), "")
		s.Code = visible(shorten(string(content), textRunes))
	default:
		s := v.section("Payload: binary, "+length+" bytes").orElse(choose(len(content) == 0, "Empty.", ""), "")
		s.Code = hex.Dump(content[:min(len(content), dumpBytes)])
		if len(content) > dumpBytes {
			s.Code += fmt.Sprintf("… %s more bytes", number(len(content)-dumpBytes).Text)
		}
	}
}

// addMessageFields adds the fields, and then a message's key, producer time, SQS attributes and headers.
func (s *section) addMessageFields(fields []stat, key string, headers map[string]string, wire *client.Wire) {
	fields = append(fields, stat{"Key", keyText(key, wire)})
	if exact := keyBytes(key, wire); !isReadable(exact) && len(exact) <= base64KeyBytes {
		fields = append(fields, stat{"Key in base64", base64.StdEncoding.EncodeToString(exact)})
	}
	if wire != nil && wire.Timestamp != nil {
		fields = append(fields, stat{"Producer time", moment(new(time.UnixMilli(*wire.Timestamp))).Text})
	}
	if wire != nil && wire.Attributes != nil {
		fields = append(fields, attributeFields(wire.Attributes)...)
	}

	if wire == nil || len(wire.Headers) == 0 {
		s.addFields(headers, fields)
		return
	}

	for _, header := range wire.Headers[:min(len(wire.Headers), shownHeaders)] {
		fields = append(fields, stat{"Header " + bytesText(header.Name), headerValue(header.Value)})
	}
	if len(wire.Headers) > shownHeaders {
		fields = append(fields, stat{"More headers", number(len(wire.Headers) - shownHeaders).Text})
	}
	s.addFields(nil, fields)
}

// attributeFields shows the parts of a message that only SQS has.
func attributeFields(attributes *client.WireAttributes) []stat {
	fields := []stat{
		{"Dead-letter source", visible(attributes.DeadLetterSource)},
		{"Trace header", visible(attributes.TraceHeader)},
	}

	for _, attribute := range attributes.Message {
		label := visible(fmt.Sprintf("Attribute %s (%s)", attribute.Name, attribute.Type))
		fields = append(fields, stat{label, bytesText(attribute.Value)})
	}
	return fields
}

func headerValue(value []byte) string {
	switch {
	case value == nil:
		return "(null)"
	case len(value) == 0:
		return "(empty)"
	default:
		return bytesText(value)
	}
}

func keyBytes(key string, wire *client.Wire) []byte {
	if key == "" && wire != nil {
		return wire.Key
	}
	return []byte(key)
}

// keyText shows a message's key of either kind.
func keyText(key string, wire *client.Wire) string { return bytesText(keyBytes(key, wire)) }

// openKeyText gives no size, because the list of open messages has only the beginning of a long key.
func openKeyText(m *client.OpenMessage) string {
	key, err := base64.StdEncoding.DecodeString(m.KeyBase64)
	switch {
	case err != nil || len(key) == 0:
		return keyText(m.Key, nil)
	case isReadable(key):
		return string(key)
	default:
		return "(binary) " + hexText(key)
	}
}

// bytesText shows a key or header as text if a browser can, and otherwise in hexadecimal.
func bytesText(value []byte) string {
	if isReadable(value) {
		return string(value)
	}
	return fmt.Sprintf("(binary, %s) %s", size(int64(len(value))).Text, hexText(value))
}

func isReadable(value []byte) bool {
	return utf8.Valid(value) && !strings.ContainsFunc(string(value), isInvisible)
}

func isInvisible(r rune) bool {
	isLayout := r == '\n' || r == '\r' || r == '\t'
	return !isLayout && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r))
}

// visible escapes the characters that are not drawn, or that reorder the text around them.
func visible(text string) string {
	var out strings.Builder
	for _, r := range text {
		if isInvisible(r) {
			fmt.Fprintf(&out, `\u%04x`, r)
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

func hexText(value []byte) string {
	if len(value) > inlineBytes {
		return fmt.Sprintf("% x …", value[:inlineBytes])
	}
	return fmt.Sprintf("% x", value)
}
