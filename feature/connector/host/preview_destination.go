package host

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"net/url"
	"strings"
	"time"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/pushitem"
	"waggle/internal/domain/payload"
	"waggle/internal/lib/secreturl"
	tables "waggle/internal/storage/usertable/store"
)

// masked stands for a secret.
const masked = "***"

func (p *Preview) addDestination(ctx context.Context, d *destination, sample Sample) error {
	m, err := sample.queued(d.config.Queue)
	if err != nil {
		return err
	}

	d.filter, err = broker.CompileFilter(d.config.Topics, d.config.Filter)
	if err != nil {
		return err
	}
	if d.excludes(m) {
		p.add(Result{Outcome: OutcomeFiltered, Reason: "the destination's topics or filter exclude the message"})
		return nil
	}

	if d.config.Type == "s3" {
		p.addArchived(d.config, m)
		return nil
	}

	d.config = withMaskedHeaders(d.config)
	result, err := d.firstAttempt(ctx, m)
	switch {
	case errors.Is(err, connector.ErrEngineUnavailable):
		return err
	case err != nil && d.isFinal(err, 1):
		result = Result{Outcome: OutcomeDeadLetter, Reason: err.Error()}
	case err != nil:
		result = Result{Outcome: OutcomeRetried, Reason: err.Error()}
	}
	p.add(result)
	return nil
}

func (p *Preview) addArchived(config *connector.Destination, m *client.Message) {
	result := Result{
		Outcome: OutcomeSent, Address: "s3://" + config.Bucket + "/" + config.Prefix,
		Key: m.Key, Headers: m.Headers, Payload: m.Data,
	}
	if m.Wire != nil {
		result.Encoding = string(m.Wire.Encoding)
	}

	p.add(result)
	p.Notes = append(p.Notes, "the message becomes one line of an object, whose name depends on its offset")
}

// queued returns the sample as a destination gets it from its queue.
func (s Sample) queued(queue string) (*client.Message, error) {
	item := client.Item{Queue: queue, Key: s.Key, Headers: maps.Clone(s.Headers), Payload: s.Body}
	if encoding := payload.Classify(s.Body); encoding != payload.Plain {
		item.Payload, item.Bytes = nil, s.Body
		item.Wire = &client.Wire{Encoding: client.Encoding(encoding.String())}
	}
	if s.Topic != "" {
		client.WithHeader(connector.TopicHeader, s.Topic)(&item)
	}

	items, err := pushitem.Convert([]client.Item{item})
	if err != nil {
		return nil, badSample("no queue takes it: %v", err)
	}

	m := consumed(items[0])
	m.ID, m.Partition = s.ID, cmp.Or(s.Partition, broker.DefaultPartition)
	m.CreatedAt, m.DeliveryAttempt = time.Now(), 1
	return m, nil
}

func withMaskedHeaders(config *connector.Destination) *connector.Destination {
	shown := *config
	shown.Headers = map[string]connector.Secret{}
	for name, value := range config.Headers {
		shown.Headers[name] = masked
		if value == "" {
			shown.Headers[name] = "" // it is not sent
		}
	}
	return &shown
}

// firstAttempt is attempt without its limits and its I/O.
func (d *destination) firstAttempt(ctx context.Context, m *client.Message) (Result, error) {
	topic := cmp.Or(m.Headers[connector.TopicHeader], d.config.Queue)
	sent, err := d.transformed(ctx, m, topic, 1)
	if err != nil {
		return Result{}, err
	}
	if d.config.Type == "inbox" {
		return rowResult(d.config.Table, d.row(sent, topic)), nil
	}

	out, err := d.addressed(m, sent, topic, 1)
	if err != nil {
		return Result{}, err
	}

	result := Result{Outcome: OutcomeSent, Address: d.config.AddressOf(out), Key: out.Key, Headers: shownHeaders(out)}
	result.Payload = out.Body
	if out.ContentType != "" {
		encoding := payload.Classify(out.Body)
		result.Payload, result.Encoding = payload.JSON(encoding, out.Body), encoding.String()
	}

	if d.config.Type == "http" {
		result.Address = shownURL(d.config)
		result.Headers[contentTypeHeader] = d.config.ContentTypeOf(out)
		addMaskedCredentials(result.Headers, d.config)
	}
	return result, nil
}

func shownHeaders(out connector.Message) map[string]string {
	header := out.Header.Clone()
	if out.Exact != nil {
		for _, h := range out.Exact.Headers {
			header[string(h.Name)] = append(header[string(h.Name)], string(h.Value))
		}
	}

	shown := map[string]string{}
	for name, values := range header {
		shown[name] = strings.Join(values, ", ")
	}
	return shown
}

// shownURL leaves out the parts that often hold a token: queries, and all of baseUrl but its scheme and host.
func shownURL(config *connector.Destination) string {
	path, _, _ := strings.Cut(config.Path, "?")
	base, err := url.Parse(string(config.BaseURL))
	if err != nil || base.Host == "" || !secreturl.NewMask(string(config.BaseURL)).IsZero() {
		return masked + path
	}

	origin := base.Scheme + "://" + base.Host
	if strings.Trim(base.Path, "/") != "" {
		origin += "/" + masked
	}
	return origin + path
}

// addMaskedCredentials names the headers that the HTTP sender derives from secrets.
func addMaskedCredentials(headers map[string]string, config *connector.Destination) {
	if config.Auth != nil {
		headers[cmp.Or(config.Auth.HeaderName, "Authorization")] = masked
	}
	if len(config.SigningSecret) > 0 {
		headers["Webhook-Signature"] = masked
	}
}

func rowResult(table connector.Table, row tables.Received) Result {
	return Result{
		Outcome: OutcomeStored, Table: cmp.Or(table.Name, "inbox"), IdempotencyKey: row.Key, Key: row.Aggregate,
		Topic: row.EventType, Headers: row.Headers, Payload: bytes.TrimSpace(row.Payload),
	}
}
