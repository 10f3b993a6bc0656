package api

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"waggle/api/jsonwire"
	"waggle/feature"
	"waggle/feature/timer"
	"waggle/internal/domain/payload"
)

const (
	timerFamily family = "timers"

	maxTimerOperations = 256
	timerHorizon       = 90 * 24 * time.Hour
)

// readTimerOperations reports two errors under Queen's reasons if strictQueen is set.
func readTimerOperations(body []byte, limit int, strictQueen bool) (operations []timer.Operation, err error) {
	seen := map[[2]string]bool{}
	err = timerFamily.eachOperation(body, limit, func(fields object) error {
		o, err := readTimerOperation(fields, strictQueen)
		id := [2]string{o.Message.Queue, o.Key}
		if err == nil && seen[id] {
			return timerFamily.invalidf(
				"duplicate_key_in_call",
				"its timerKey appears twice; send one operation per timer",
			)
		}
		operations, seen[id] = append(operations, o), true
		return err
	})
	return operations, err
}

func readTimerOperation(fields object, strictQueen bool) (o timer.Operation, err error) {
	for name := range fields {
		if strings.Contains(name, "_") || name == "producerSub" || name == "messageId" {
			return o, fmt.Errorf("remove the field %.64q: names are camelCase, and the broker sets producerSub and messageId", name)
		}
	}
	r := fieldReader{object: fields}
	kind := r.text("op", "")
	if kind != "schedule" && kind != "reschedule" && kind != "cancel" {
		return o, timerFamily.invalidf("unknown_op", "op must be schedule, reschedule or cancel")
	}
	if err := timerFields.check(fields); err != nil {
		return o, err
	}
	o = timer.Operation{Cancel: kind == "cancel", Message: r.destination(), Key: r.name("timerKey"), Zstd: r.flag("payloadZstd"), Encrypted: r.flag("encrypted")}
	if o.Cancel {
		o.Message.TransactionID = r.text("txn", "")
		return o, r.err
	}
	o.Message.TransactionID = r.name("txn")
	r.note(readTimerTime(&o, fields, strictQueen))
	if o.Message.Metadata.Encoding() == payload.Plain {
		r.note(readTimerPayload(&o, fields["payload"], strictQueen))
	} else {
		r.note(readBinaryTimerPayload(&o, fields, strictQueen))
	}
	return o, r.err
}

// readBinaryTimerPayload reads the payload of a timer that has payloadBase64 or wire.encoding. It is stored without
// the client's compression.
func readBinaryTimerPayload(o *timer.Operation, fields object, strictQueen bool) (err error) {
	var data []byte
	switch {
	case !isAbsent(fields["payload"]):
		if err := readTimerPayload(o, fields["payload"], strictQueen); err != nil {
			return err
		}
		if data, err = timer.Payload(o.Message.Payload, o.Zstd); err != nil {
			return err
		}
	case o.Zstd:
		return timerFamily.invalidf("bad_payload", "payloadZstd applies only to payload; remove it")
	}

	stored, err := storedPayload(o.Message.Metadata, data, fields["payloadBase64"])
	if err != nil {
		return timerFamily.invalid("bad_payload", err)
	}
	if len(stored) > timer.MaxPayloadBytes {
		return feature.TooLarge("payload", timer.MaxPayloadBytes)
	}

	o.Message.Payload, o.Size, o.Zstd = stored, len(stored), false
	return nil
}

func readTimerTime(o *timer.Operation, fields object, strictQueen bool) (err error) {
	o.Delay, o.At, err = readDeliveryTime(fields["delayMs"], fields["deliverAt"])
	if strictQueen && isAbsent(fields["delayMs"]) && isAbsent(fields["deliverAt"]) {
		return timerFamily.invalid("delay_required", err)
	}
	return err
}

// readDeliveryTime reads the time fields of a timer or a delayed push. at, if set, replaces delay.
func readDeliveryTime(delayMs, deliverAt []byte) (delay time.Duration, at time.Time, err error) {
	millis, err := strconv.ParseFloat(string(delayMs), 64)
	if text, given := textOf(deliverAt); given {
		at, err = time.Parse(time.RFC3339, text)
		millis = float64(time.Until(at).Milliseconds())
	}
	if err != nil || isAbsent(delayMs) == isAbsent(deliverAt) {
		return 0, time.Time{}, errors.New("set either delayMs to a number or deliverAt to an RFC 3339 time")
	}

	horizon := float64(timerHorizon.Milliseconds())
	if millis > horizon {
		return 0, time.Time{}, feature.Refuse(http.StatusForbidden, "timer_horizon_exceeded",
			"a timer can be at most 90 days ahead; use a schedule or a chain of timers")
	}
	if millis < -horizon {
		millis, at = -horizon, time.Time{}
	}
	return time.Duration(math.Ceil(millis)) * time.Millisecond, at, nil
}

func readTimerPayload(o *timer.Operation, raw []byte, strictQueen bool) (err error) {
	text, ok := textOf(raw)
	if o.Message.Payload, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "=\r\n")); err != nil || !ok {
		reason := "bad_payload"
		if strictQueen && !isAbsent(raw) {
			reason = "payload_not_base64"
		}
		return timerFamily.invalidf(reason, "payload must be the base64 encoding of a JSON value")
	}
	plain, err := timer.Payload(o.Message.Payload, o.Zstd)
	if o.Size = len(plain); err == nil {
		err = jsonwire.Check(plain)
	}
	if err != nil {
		return timerFamily.invalid("bad_payload", fmt.Errorf("payload does not decode to a JSON value: %w", err))
	}
	return nil
}
