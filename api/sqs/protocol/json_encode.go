package protocol

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
)

// jsonOutput replaces invalid UTF-8, which an error message may quote. Nil lists are written as [].
var jsonOutput = json.JoinOptions(jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))

type jsonError struct {
	Type    string `json:"__type"`
	Message string `json:"message"`
}

func writeJSON(buffer *bytes.Buffer, output any) error {
	return json.MarshalWrite(buffer, output, jsonOutput)
}

func writeJSONError(buffer *bytes.Buffer, refusal *Error) {
	body := jsonError{Type: "com.amazonaws.sqs#" + refusal.Code.Name, Message: refusal.Message}
	_ = writeJSON(buffer, &body) // two strings always have an encoding
}
