package api

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"time"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/feature/admin"
)

// maxSearchTerm bounds each value that a search compares, in bytes.
const maxSearchTerm = 4096

// searchMessages is GET /api/v1/resources/messages.
func (s *messageHandlers) searchMessages(x *web.Exchange) {
	search, err := readMessageSearch(parseQuery(x.R.URL.RawQuery))
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	result, err := s.reader.SearchMessages(x.Context(), x.Tenant, search)
	switch {
	case errors.Is(err, admin.ErrBadAfter):
		x.Fail(http.StatusBadRequest, err.Error(), "")
	case err != nil:
		x.FailBroker("search messages failed", err)
	default:
		x.Answer(http.StatusOK, func(dst []byte) []byte { return appendSearchResult(dst, result) })
	}
}

func readMessageSearch(q query) (admin.MessageSearch, error) {
	parameters := typed{query: q}
	search := admin.MessageSearch{
		Queue:     parameters.text("queue"),
		Partition: parameters.text("partition"),
		Status:    admin.MessageStatus(parameters.text("status")),
		After:     parameters.text("after"),
		Limit:     clampPage(parameters.number("limit", defaultPage)),
	}

	switch search.Status {
	case "", admin.MessagePending, admin.MessageProcessing, admin.MessageCompleted, admin.MessageDeadLetter:
	default:
		return search, errors.New("status must be pending, processing, completed or dead_letter")
	}

	var err error
	if search.Content, err = readContentFilter(&parameters); err != nil {
		return search, err
	}
	if search.From, err = readSearchTime(&parameters, "from"); err != nil {
		return search, err
	}
	if search.Before, err = readSearchTime(&parameters, "before"); err != nil {
		return search, err
	}
	return search, errors.Join(
		parameters.err, checkName("queue", search.Queue), checkName("partition", search.Partition),
	)
}

// readSearchTime returns the zero time for a parameter that is absent or empty.
func readSearchTime(parameters *typed, name string) (time.Time, error) {
	text := parameters.text(name)
	if text == "" {
		return time.Time{}, nil
	}
	return readTimestamp(name, text)
}

func readContentFilter(parameters *typed) (filter admin.ContentFilter, err error) {
	if filter.Key, err = readSearchTerm(parameters, "key"); err != nil {
		return filter, err
	}
	if filter.Header, err = readSearchTerm(parameters, "header"); err != nil {
		return filter, err
	}
	if filter.HeaderValue, err = readSearchTerm(parameters, "headerValue"); err != nil {
		return filter, err
	}
	if filter.Contains, err = readSearchTerm(parameters, "contains"); err != nil {
		return filter, err
	}

	if len(filter.HeaderValue) > 0 && len(filter.Header) == 0 {
		return filter, errors.New("headerValue needs header, the name of the header")
	}
	return filter, nil
}

// readSearchTerm reads a value that is given as text in name, or as any bytes in nameBase64.
func readSearchTerm(parameters *typed, name string) ([]byte, error) {
	term := []byte(parameters.text(name))

	if encoded := parameters.text(name + "Base64"); encoded != "" {
		if len(term) > 0 {
			return nil, fmt.Errorf("give %s or %sBase64, not both", name, name)
		}

		var err error
		if term, err = base64.StdEncoding.DecodeString(encoded); err != nil {
			return nil, fmt.Errorf("%sBase64 must be base64 with padding", name)
		}
	}

	if len(term) > maxSearchTerm {
		return nil, fmt.Errorf("%s exceeds %d bytes: search for a shorter value", name, maxSearchTerm)
	}
	return term, nil
}

func appendSearchResult(dst []byte, result *admin.SearchResult) []byte {
	dst = appendList(dst, `{"messages":`, result.Messages, appendListedMessage)

	dst = appendCount(dst, `,"scanned":`, result.Scanned)
	dst = appendCount(dst, `,"unreadable":`, result.Unreadable)
	if result.NextAfter != "" {
		dst = appendField(dst, `,"nextAfter":`, result.NextAfter)
		dst = appendField(dst, `,"stoppedBy":`, string(result.StoppedBy))
		dst = jsonwire.AppendMillis(append(dst, `,"reached":`...), result.Reached)
	}
	return append(dst, '}')
}
