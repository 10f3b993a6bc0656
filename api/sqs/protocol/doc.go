// Package protocol holds the inputs, outputs and errors of SQS (API version 2012-11-05), and their two encodings. It
// does no I/O.
//
//	encoding := protocol.EncodingOf(r)
//	request, refusal := encoding.Decode(r, body)
//	...
//	err := encoding.WriteOutput(&buffer, request.Action, output, requestID)
//
// A request with the header X-Amz-Target is JSON 1.0. Any other is Query: parameters in the URL or in a form, and a
// response in XML.
//
// # Decoding
//
// Both decoders fill an input through its member method (members.go), so a new field needs one case there. They check
// syntax and types, and ignore unknown members. The action layer checks values.
//
// Text is never repaired. Query passes invalid UTF-8 on as it is. In JSON, a string with invalid UTF-8 or a lone
// surrogate stays invalid UTF-8, so that the action layer can refuse that one entry of a batch.
//
// A list or map may have 100 elements and a request 5,000. These bounds are above those of SQS, so that the action
// layer reports the usual mistakes. A decoder refuses with the same error code as the action layer would. No index or
// length in a request determines the size of an allocation.
//
// Query lists and maps are accepted in all these forms, with indexes in any order and with gaps:
//
//	AttributeName.1=All          Attribute.1.Name=K&Attribute.1.Value=V               the service model
//	AttributeName=All            Attribute.Name=K&Attribute.Value=V                   boto 2, the API reference
//	AttributeNames.1=All         Attributes.1.Name=K&Attributes.1.Value=V             the member's name
//	AttributeNames.member.1=All  Attributes.entry.1.key=K&Attributes.entry.1.value=V  not flattened
//	AttributeNames=              Attributes=                                          empty
//
// # Encoding
//
// XML text escapes carriage returns, which parsers would turn into line feeds. Characters that XML forbids become
// U+FFFD. Message bodies and attributes have none; error messages that quote a request may.
package protocol
