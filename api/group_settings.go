package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/feature/workerfilter"
	"waggle/internal/domain/jobinfo"
)

// maxPerKey is the highest perKey of a pop. No response holds more messages.
const maxPerKey = 10_000

var errDeliveryMode = errors.New("delivery must be partition, key or message")

// groupSettings is the response of both routes.
type groupSettings struct {
	Delivery      broker.Delivery `json:"delivery"`
	MaxInFlight   int             `json:"maxInFlight"`
	RatePerSecond float64         `json:"ratePerSecond"`
	Paused        bool            `json:"paused"`
	Topics        []string        `json:"topics"`
	Filter        string          `json:"filter"`

	MaxOpen                 int  `json:"maxOpen"`
	Fair                    bool `json:"fair"`
	MaxInFlightPerPartition int  `json:"maxInFlightPerPartition"`
	HistorySeconds          int  `json:"historySeconds"`
}

// showGroupSettings is GET /api/v1/consumer-groups/:group/queues/:queue.
func (s *groupHandlers) showGroupSettings(x *web.Exchange) {
	group, queue, err := groupAndQueue(x)
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	settings, err := s.broker.GroupSettings(x.Context(), x.Tenant, queue, group)
	switch {
	case errors.Is(err, broker.ErrNotFound):
		x.Fail(http.StatusNotFound, "the queue does not exist or has no such consumer group", "group_not_found")
	case err != nil:
		x.FailBroker("read group settings failed", err)
	default:
		writeGroupSettings(x, settings)
	}
}

// configureGroup is PUT /api/v1/consumer-groups/:group/queues/:queue.
func (s *groupHandlers) configureGroup(x *web.Exchange) {
	request, ok := parseRequest(x, readGroupSettings)
	if !ok || !x.May(needToConfigure(request)) {
		return
	}

	settings, err := s.configureFiltered(x.Context(), request)
	if err != nil {
		failConfigureGroup(x, err)
		return
	}

	warnOfGroupSettings(x, settings)
	if highest := s.broker.HighestMaxOpen(); settings.MaxOpen > highest {
		x.Warn("field", "maxOpen", fmt.Sprintf("counts as %d on this broker; give the brokers more memory",
			highest))
	}

	x.Logger().Info("consumer group configured", zap.Stringer("tenant", x.Tenant), zap.String("group", x.Names[0]),
		zap.String("queue", request.Queue), zap.String("delivery", string(settings.Delivery)),
		zap.Int("max_in_flight", settings.MaxInFlight), zap.Float64("rate_per_second", settings.RatePerSecond),
		zap.Bool("paused", settings.Paused), zap.Bool("filtered", len(settings.Topics) > 0 || settings.Filter != ""))
	writeGroupSettings(x, settings)
}

func writeGroupSettings(x *web.Exchange, settings broker.GroupSettings) {
	x.Marshal(shownSettings(settings), nil)
}

func shownSettings(settings broker.GroupSettings) groupSettings {
	return groupSettings{
		Delivery:      settings.Delivery,
		MaxInFlight:   settings.MaxInFlight,
		RatePerSecond: settings.RatePerSecond,
		Paused:        settings.Paused,
		Topics:        append([]string{}, settings.Topics...),
		Filter:        settings.Filter,

		MaxOpen:                 cmp.Or(settings.MaxOpen, broker.MaxOpenMessages),
		Fair:                    settings.Fair,
		MaxInFlightPerPartition: settings.MaxInFlightPerPartition,
		HistorySeconds:          settings.HistorySeconds,
	}
}

func failConfigureGroup(x *web.Exchange, err error) {
	var invalidFilter *broker.InvalidFilterError
	switch {
	case errors.As(err, &invalidFilter):
		failFilter(x, invalidFilter)
	case errors.As(err, new(*broker.InvalidOptionError)):
		failConfigure(x, err)
	case errors.As(err, new(*workerfilter.ConflictError)):
		x.Fail(http.StatusConflict, err.Error(), "filter_conflict")
	case errors.Is(err, broker.ErrDeliveryChange):
		x.Fail(http.StatusConflict, err.Error(), "delivery_change")
	default:
		x.FailBroker("configure group failed", err)
	}
}

func failFilter(x *web.Exchange, invalid *broker.InvalidFilterError) {
	x.Answer(http.StatusBadRequest, func(dst []byte) []byte {
		dst = jsonwire.AppendString(append(dst, `{"error":`...), invalid.Error())
		dst = appendStrings(dst, `,"code":"invalid_filter","invalid":`, []string{invalid.Setting})
		dst = appendCount(dst, `,"position":`, int64(invalid.Position))
		return append(dst, '}')
	})
}

// groupAndQueue returns the names in the path. The group is empty for queue mode.
func groupAndQueue(x *web.Exchange) (group, queue string, err error) {
	group, queue = groupName(x.Names[0]), x.Names[1]
	if group == broker.QueueMode {
		group = ""
	}
	return group, queue, errors.Join(checkGroup(group), checkName("queue", queue))
}

// readGroupSettings reads the path, the query and the body. Its errors are texts for the client.
func readGroupSettings(x *web.Exchange, data []byte) (request broker.ConfigureGroupRequest, err error) {
	request.Tenant = x.Tenant
	if request.Group, request.Queue, err = groupAndQueue(x); err != nil {
		return request, err
	}

	if err := jsonwire.Check(data); err != nil {
		return request, badBody(err)
	}
	fields, ok := objectOf(data)
	if !ok {
		return request, errors.New("the body must be a JSON object of group settings")
	}

	parameters := parseQuery(x.R.URL.RawQuery)
	start := fieldReader{object: fields}
	request.SubscriptionMode = start.text("subscriptionMode", parameters.loose("subscriptionMode"))
	request.SubscriptionFrom = start.text("subscriptionFrom", parameters.loose("subscriptionFrom"))
	if start.err != nil {
		return request, start.err
	}
	if keyword(request.SubscriptionMode) == "auto" {
		request.SubscriptionMode = ""
	}
	if err := x.Refusal(ignoredSubscription(request.SubscriptionMode, request.SubscriptionFrom)); err != nil {
		return request, err
	}

	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if err := readGroupSetting(x, fields, name, &request); err != nil {
			return request, err
		}
	}
	return request, nil
}

// readGroupSetting reads a field that the body has. Null stands for the default.
func readGroupSetting(x *web.Exchange, fields object, name string, request *broker.ConfigureGroupRequest) error {
	switch name {
	case "delivery":
		mode, err := readDeliveryMode(fields[name])
		request.Delivery = &mode
		return err
	case "maxInFlight":
		limit, err := fields.number(name, 0, 0, math.MaxInt32)
		request.MaxInFlight = new(int(limit))
		return err
	case "ratePerSecond":
		rate, err := readRate(fields[name])
		request.RatePerSecond = &rate
		return err
	case "paused":
		paused, err := fields.flag(name, false)
		request.Paused = &paused
		return err
	case "topics":
		request.Topics = new([]string)
		if json.Unmarshal(fields[name], request.Topics) != nil {
			return errors.New(`topics must be an array of strings, such as ["order.*"]`)
		}
	case "filter":
		request.Filter = new(string)
		if json.Unmarshal(fields[name], request.Filter) != nil {
			return errors.New(`filter must be a string, such as "@.payload.amount > 100"`)
		}
	case "subscriptionMode", "subscriptionFrom":
	default:
		return readJobSetting(x, fields, name, request)
	}
	return nil
}

func readJobSetting(x *web.Exchange, fields object, name string, request *broker.ConfigureGroupRequest) error {
	switch name {
	case "maxOpen":
		limit, err := fields.number(name, 0, 1, jobinfo.HighestMaxOpen)
		request.MaxOpen = new(int(limit))
		return err
	case "fair":
		fair, err := fields.flag(name, false)
		request.Fair = &fair
		return err
	case "maxInFlightPerPartition":
		limit, err := fields.number(name, 0, 0, math.MaxInt32)
		request.MaxInFlightPerPartition = new(int(limit))
		return err
	case "historySeconds":
		seconds, err := fields.number(name, 0, 0, jobinfo.MaxHistorySeconds)
		request.HistorySeconds = new(int(seconds))
		return err
	}

	return nil
}

func readDeliveryMode(raw json.RawMessage) (broker.Delivery, error) {
	if isAbsent(raw) {
		return broker.PerPartition, nil
	}

	text, _ := textOf(raw)
	mode := broker.Delivery(keyword(text))
	if !isDeliveryMode(mode) {
		return "", errDeliveryMode
	}
	return mode, nil
}

func readRate(raw json.RawMessage) (float64, error) {
	if isAbsent(raw) {
		return 0, nil
	}

	rate, err := strconv.ParseFloat(string(raw), 64)
	mantissa, _, _ := strings.Cut(strings.ToLower(string(raw)), "e")
	underflows := rate == 0 && strings.ContainsAny(mantissa, "123456789") // zero would remove the limit
	if err != nil || underflows || rate < 0 || rate > broker.MaxRatePerSecond {
		return 0, fmt.Errorf("ratePerSecond must be a number from 0 to %d", int64(broker.MaxRatePerSecond))
	}
	return math.Abs(rate), nil // -0 is valid JSON
}

func isDeliveryMode(mode broker.Delivery) bool {
	return mode == broker.PerPartition || mode == broker.PerKey || mode == broker.PerMessage
}

// checkDelivery checks the delivery parameters of a pop.
func checkDelivery(request *broker.PopRequest, hasPerKey bool) error {
	if request.Delivery != "" && !isDeliveryMode(request.Delivery) {
		return errDeliveryMode
	}
	if hasPerKey && (request.PerKey < 1 || request.PerKey > maxPerKey) {
		return fmt.Errorf("perKey must be an integer from 1 to %d", maxPerKey)
	}
	return nil
}
