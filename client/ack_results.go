package client

import (
	"bytes"
	"encoding/json"
	"strconv"
)

// plainAckEnd is how brokers end the result of an ack that succeeded and has nothing else to report.
const plainAckEnd = `,"dlq":false,"noop":false}`

// readAckResults decodes an array of ack results. With one ack for each message, encoding/json would take a quarter of
// a worker's CPU time.
func readAckResults(body []byte) (results []AckResult, err error) {
	err = readWhole(body, func(r popReader) error { return r.ackResults(&results) })
	return results, err
}

func (r popReader) ackResults(all *[]AckResult) error {
	if err := r.open('['); err != nil {
		return err
	}

	for r.decoder.PeekKind() != ']' {
		value, err := r.decoder.ReadValue()
		if err != nil {
			return err
		}

		*all = append(*all, AckResult{})
		result := &(*all)[len(*all)-1]
		if readPlainAckResult(value, result) {
			continue
		}
		if err := json.Unmarshal(value, result); err != nil {
			return err
		}
	}

	_, err := r.decoder.ReadToken()
	return err
}

// readPlainAckResult decodes the usual form of a successful result from valid JSON. It reports false for any other.
func readPlainAckResult(value []byte, result *AckResult) bool {
	rest, isPlain := bytes.CutPrefix(value, []byte(`{"index":`))
	if !isPlain {
		return false
	}

	digits, rest, _ := bytes.Cut(rest, []byte(`,"transactionId":"`))
	index, err := strconv.Atoi(string(digits))
	if err != nil {
		return false
	}

	id, rest, _ := bytes.Cut(rest, []byte(`"`))
	for _, c := range id {
		if c == '\\' || c > '~' {
			return false
		}
	}

	const success = `,"success":true,"error":null,"leaseReleased":`
	released := string(rest) == success+"true"+plainAckEnd
	if !released && string(rest) != success+"false"+plainAckEnd {
		return false
	}

	*result = AckResult{Index: index, TransactionID: string(id), Success: true, LeaseReleased: released}
	return true
}
