package host

import (
	"context"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"waggle/client"
	"waggle/feature/connector"
)

var transformFailures = prometheus.NewDesc("waggle_connector_transform_failures_total",
	"Evaluations of a connector's transforms that have failed.", []string{"kind", "name", "on_error"}, nil)

func (e *entry) collectTransforms(out chan<- prometheus.Metric) {
	for choice, n := range e.file.TransformFailures(e.kind, e.name) {
		labels := []string{e.kind, e.name, choice}
		out <- prometheus.MustNewConstMetric(transformFailures, prometheus.CounterValue, float64(n), labels...)
	}
}

// apply runs a transform, and logs a failure that is skipped.
func (e *entry) apply(
	ctx context.Context, t *connector.Transform, payload []byte, variables connector.Variables,
) (connector.Transformed, error) {
	outcome, err := t.Apply(ctx, payload, variables)
	if e.host != nil { // a preview has none
		describe := func(failure error) string { return e.redact(ctx, failure.Error()) }
		t.WarnIfSkipped(e.host.env.Logger, e.kind, e.name, outcome, describe)
	}
	return outcome, err
}

// transformed returns the arrival of a message after the source's transform. Its keys remain those of the message as
// it was received. An error is not the message's fault.
func (s *source) transformed(ctx context.Context, r arrival, m connector.Message) (arrival, error) {
	if s.config.Transform == nil || r.Error != "" || r.Key == "" {
		return r, nil
	}

	outcome, err := s.apply(ctx, s.config.Transform, m.Body, connector.Variables{
		MessageID: s.name + ":" + r.Key, Topic: r.EventType, Attempt: 1, Timestamp: time.Now(),
		Source: s.name, IdempotencyKey: r.Key, EventType: r.EventType, Headers: s.receivedHeaders(m),
	})
	switch {
	case err != nil:
		return arrival{}, err
	case outcome.Changed:
		stored := m
		stored.Body, stored.ContentType = outcome.Body, "application/json"
		return s.extractAs(m, stored), nil
	case outcome.Refused:
		r.Error, r.transformFailed = outcome.Failure.Error(), true
		r.keepDead = s.config.Transform.Choice() == connector.OnErrorDead
	}
	return r, nil
}

// receivedHeaders leaves out the source's own credential. Apply removes those that have a usual name.
func (s *source) receivedHeaders(m connector.Message) map[string]string {
	headers := map[string]string{}
	for name, values := range m.Header {
		isOwn := s.config.Auth != nil && strings.EqualFold(name, s.config.Auth.HeaderName)
		if !isOwn && len(values) > 0 {
			headers[name] = values[0]
		}
	}
	return headers
}

// transformed returns a copy of the message with the result of the destination's transform, or else the message. A
// failure that is not skipped is a *connector.SendError.
func (d *destination) transformed(
	ctx context.Context, m *client.Message, topic string, attempt int,
) (*client.Message, error) {
	if d.config.Transform == nil {
		return m, nil
	}

	outcome, err := d.applyPatiently(ctx, m.Bytes(), connector.Variables{
		MessageID: m.ID, Topic: topic, Attempt: attempt, Timestamp: m.CreatedAt, Headers: m.Headers,
	})
	switch {
	case err != nil:
		return nil, err
	case outcome.Refused:
		isFinal := d.config.Transform.Choice() == connector.OnErrorDead
		return nil, &connector.SendError{Err: outcome.Failure, Permanent: isFinal}
	case !outcome.Changed:
		return m, nil
	}

	changed := *m
	changed.Data, changed.Raw = outcome.Body, nil
	if m.Wire != nil {
		wire := *m.Wire
		wire.Encoding = ""
		changed.Wire = &wire
	}
	return &changed, nil
}

// applyPatiently waits for an engine that is unavailable, so that this does not use up a message's attempts.
func (d *destination) applyPatiently(
	ctx context.Context, payload []byte, variables connector.Variables,
) (connector.Transformed, error) {
	unavailable := d.newFailure()
	defer unavailable.clear()

	for delays := storeBackoff.Start(); ; {
		outcome, err := d.apply(ctx, d.config.Transform, payload, variables)
		if err == nil || ctx.Err() != nil || d.host == nil {
			return outcome, err
		}

		unavailable.set(err)
		if err := delays.Wait(ctx); err != nil {
			return outcome, err
		}
	}
}
