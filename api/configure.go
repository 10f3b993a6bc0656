package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strconv"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/internal/domain/grant"
	"waggle/internal/lib/spelling"
)

// configure is POST /api/v1/configure.
func (s *queueHandlers) configure(x *web.Exchange) {
	request, ok := parseRequest(x, readConfigure)
	if !ok || !x.May(grant.ToConfigure(request.Queue)) {
		return
	}
	request.Tenant = x.Tenant
	request.RefuseUnused = !x.StrictQueen()
	request.RequireKey = !x.StrictQueen()
	answer, err := s.broker.Configure(x.Context(), request)
	if err != nil {
		failConfigure(x, err)
		return
	}
	options, err := json.Marshal(answer.Options)
	if err != nil {
		failConfigure(x, fmt.Errorf("encode options: %w", err))
		return
	}
	x.WarnOfOptions(answer.Warnings)
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendID(dst, `{"configured":true,"queueId":`, answer.QueueID)
		dst = appendField(dst, `,"partitionId":null,"queue":`, request.Queue)
		dst = appendField(dst, `,"namespace":`, answer.Namespace)
		dst = appendField(dst, `,"task":`, answer.Task)
		dst = append(dst, `,"storage":"segments","options":`...)
		dst = append(dst, options...)
		dst = appendCount(dst, `,"optionsVersion":`, answer.OptionsVersion)
		dst = appendStrings(dst, `,"ignored":`, answer.Ignored)
		if len(answer.Warnings) > 0 {
			dst = appendStrings(dst, `,"warnings":`, answer.Warnings)
		}
		return append(dst, '}')
	})
}

func failConfigure(x *web.Exchange, err error) {
	var invalid *broker.InvalidOptionError
	var conflict *broker.StorageConflictError
	switch {
	case errors.As(err, &conflict):
		x.Answer(http.StatusConflict, func(dst []byte) []byte {
			dst = appendField(dst, `{"error":`, conflict.Error())
			dst = appendField(dst, `,"code":`, conflict.Code)
			if len(conflict.Brokers) > 0 {
				dst = appendStrings(dst, `,"brokers":`, conflict.Brokers)
			}
			return append(dst, '}')
		})
	case errors.As(err, &invalid):
		x.Answer(http.StatusBadRequest, func(dst []byte) []byte {
			dst = appendField(dst, `{"error":`, invalid.Error())
			dst = appendStrings(dst, `,"invalid":`, invalid.Invalid)
			return append(dst, '}')
		})
	case errors.Is(err, broker.ErrKeyedMessages):
		x.Fail(http.StatusConflict, err.Error(), "keyed_messages")
	case errors.Is(err, broker.ErrQueueExists):
		x.Fail(http.StatusConflict, err.Error(), "queue_exists")
	case errors.Is(err, broker.ErrVersionConflict):
		x.Fail(http.StatusConflict, err.Error(), "version_conflict")
	default:
		x.Logger().Warn("configure failed", zap.String("code", "WG0507"), zap.String("request_id", x.RequestID()),
			zap.Error(err))
		x.FailServer(web.FailureText("configure failed", err), err)
	}
}

func appendStrings(dst []byte, before string, texts []string) []byte {
	return appendList(dst, before, texts, func(dst []byte, text *string) []byte {
		return jsonwire.AppendString(dst, *text)
	})
}

// readConfigure reads the body. Options may stand in "options" or beside it; the former win. Its errors are texts for
// the client.
func readConfigure(x *web.Exchange, data []byte) (request broker.ConfigureRequest, err error) {
	fields, err := readObject(data)
	if err != nil {
		return request, badBody(err)
	}
	queue, ok := fields["queue"].(string)
	if !ok {
		return request, errors.New("queue is required and must be a string")
	}
	if err := checkName("queue", queue); err != nil {
		return request, err
	}
	request.Queue = queue
	if request.Namespace, err = optionalText(fields, "namespace"); err != nil {
		return request, err
	}
	if request.Task, err = optionalText(fields, "task"); err != nil {
		return request, err
	}
	switch mode := fields["mode"]; mode {
	case nil, "merge":
	case "replace":
		request.Replace = true
	default:
		return request, errors.New("mode must be merge or replace")
	}
	if version := fields["ifVersion"]; version != nil {
		n, ok := version.(int64)
		if !ok || n < 1 {
			return request, errors.New("ifVersion must be a positive integer")
		}
		request.IfVersion = n
	}
	if createOnly := fields["createOnly"]; createOnly != nil {
		request.CreateOnly, ok = createOnly.(bool)
		if !ok {
			return request, errors.New("createOnly must be true or false")
		}
	}
	options, ok := fields["options"].(map[string]any)
	if !ok && fields["options"] != nil {
		return request, errors.New("options must be an object")
	}
	for _, name := range [...]string{"queue", "namespace", "task", "mode", "ifVersion", "createOnly", "options"} {
		delete(fields, name)
	}
	for _, name := range web.ConfiguredFields {
		delete(fields, name)
	}
	for name, value := range options {
		if err := x.Refusal(overriddenOption(fields, name, value)); err != nil {
			return request, err
		}
		fields[name] = value
	}
	request.Options = fields
	return request, liftNames(&request)
}

// overriddenOption describes an option that has another value beside "options", or returns nil.
func overriddenOption(beside map[string]any, name string, value any) *web.IgnoredError {
	other, isSent := beside[name]
	isEcho := name == "storage" && other == "segments" // a response has it there
	if !isSent || isEcho || reflect.DeepEqual(other, value) {
		return nil
	}
	return web.RepeatedName(spelling.Clip(name, web.MaxQuotedName), "the body and its options")
}

// liftNames moves namespace and task out of the options, where they may stand too. As an option, null means the
// default, which is empty; at the top level it means nothing.
func liftNames(request *broker.ConfigureRequest) error {
	for name, target := range map[string]**string{"namespace": &request.Namespace, "task": &request.Task} {
		value, sent := request.Options[name]
		if !sent {
			continue
		}
		text, err := optionalText(request.Options, name)
		if err != nil {
			return err
		}
		if value == nil {
			text = new(string)
		}
		*target = text
		delete(request.Options, name)
	}
	return nil
}

func optionalText(fields map[string]any, name string) (*string, error) {
	switch value := fields[name].(type) {
	case nil:
		return nil, nil
	case string:
		if err := checkName(name, value); err != nil {
			return nil, err
		}
		return &value, nil
	}
	return nil, fmt.Errorf("%s must be a string", name)
}

// readObject builds the values of an object: int64 for whole numbers that fit, float64 for others, and what
// encoding/json makes of the rest. The scanner goes first because it is the stricter one.
func readObject(data []byte) (map[string]any, error) {
	var scanner jsonwire.Scanner
	scanner.Reset(data)
	fields := map[string]any{}
	scanner.BeginObject()
	for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
		name := string(key)
		value, err := readValue(&scanner)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		fields[name] = value
	}
	return fields, scanner.End()
}

func readValue(scanner *jsonwire.Scanner) (any, error) {
	if scanner.Peek() == '{' {
		fields := map[string]any{}
		scanner.BeginObject()
		for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
			name := string(key)
			value, err := readScalar(scanner.Raw())
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			fields[name] = value
		}
		return fields, scanner.Err()
	}
	return readScalar(scanner.Raw())
}

func readScalar(raw []byte) (value any, err error) {
	if raw == nil {
		return nil, nil // the scanner holds the error
	}
	if n, err := strconv.ParseInt(string(raw), 10, 64); err == nil {
		return n, nil
	}
	if err := json.Unmarshal(raw, &value); err != nil {
		return nil, err
	}
	return value, nil
}
