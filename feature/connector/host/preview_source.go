package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"waggle/feature"
	"waggle/feature/connector"
	"waggle/feature/connector/inbound"
	"waggle/feature/connector/webhook"
)

func (p *Preview) addSource(ctx context.Context, s *source, sample Sample) error {
	if sample.Topic != "" {
		return badSample("a source takes no --topic; it finds the topic by eventTypeHeader or eventTypePath")
	}
	if sample.Key != "" && s.config.Type != "kafka" {
		return badSample("only a Kafka source takes --key; others read aggregateIdPath or the header X-Message-Key")
	}

	if s.config.Type == "http" {
		return p.addRequest(ctx, s, inbound.Request{Source: s.name, Header: sample.header(), Body: sample.Body})
	}

	arrivals, err := s.convert(ctx, sample.received(s.config.Type))
	if err != nil {
		return err
	}
	return p.addArrivals(s, arrivals)
}

// received returns the sample as the driver of a type delivers it.
func (s Sample) received(kind string) connector.Message {
	m := connector.Message{Header: s.header(), Body: s.Body}
	if kind != "kafka" {
		m.ID, m.ContentType = s.ID, m.Header.Get(contentTypeHeader)
		return m
	}

	m.Position, m.Key = s.ID, s.Key
	m.Exact = &connector.Exact{Headers: sortedHeaders(s.Headers)}
	if s.Key != "" {
		m.Exact.Key = []byte(s.Key)
	}
	return m
}

func (p *Preview) addRequest(ctx context.Context, s *source, request inbound.Request) error {
	if s.config.Auth != nil {
		p.Notes = append(p.Notes, "authentication was skipped; a broker checks "+s.config.Auth.Type+" first")
	}

	if limit := s.config.BodyLimit(); int64(len(request.Body)) > limit {
		reason := fmt.Sprintf("the body exceeds %d bytes; send less, or raise the source's maxBodyBytes", limit)
		p.add(Result{Outcome: OutcomeRefused, Status: http.StatusRequestEntityTooLarge, Reason: reason})
		return nil
	}
	if _, isChallenge := webhook.Challenge(s.config.Auth, request.Header, request.Body); isChallenge {
		p.add(Result{Outcome: OutcomeAnswered, Reason: "the request is a challenge, so nothing is stored"})
		return nil
	}

	arrivals, err := s.convertRequest(ctx, request)
	if refusal, refused := errors.AsType[*feature.Error](err); refused {
		p.add(Result{Outcome: OutcomeRefused, Status: refusal.Status, Reason: refusal.Detail})
		return nil
	}
	if err != nil {
		return err
	}
	return p.addArrivals(s, arrivals)
}

func (p *Preview) addArrivals(s *source, arrivals []arrival) error {
	seen := map[string]bool{}
	for _, r := range arrivals {
		switch {
		case r.skipped:
			p.add(Result{Outcome: OutcomeFiltered, Reason: "the source's filter drops the message"})
		case r.Error != "":
			p.add(Result{Outcome: OutcomeDeadLetter, Reason: r.Error, IdempotencyKey: r.Key})
		case seen[r.Key]:
			p.add(Result{Outcome: OutcomeDuplicate, Reason: "an earlier element has this key", IdempotencyKey: r.Key})
		default:
			result, err := s.storedResult(r)
			if err != nil {
				return err
			}
			seen[r.Key] = true
			p.add(result)
		}
	}
	return nil
}

func (s *source) storedResult(r arrival) (Result, error) {
	if s.config.Consumption == "pull" {
		return rowResult(s.config.Table, r.row()), nil
	}

	item, err := s.pushItem(r)
	if err != nil {
		return Result{}, err
	}

	result := storedResult(item)
	result.IdempotencyKey = r.Key
	return result, nil
}
