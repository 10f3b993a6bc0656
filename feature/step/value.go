package step

import (
	"cmp"
	"encoding/json"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/feature/step/store"
	"waggle/internal/domain/stepinfo"
)

// encode returns the stored form of JSON text, which is empty for null.
func encode(text []byte, seals bool, cipher *seal.Cipher) (store.Value, error) {
	if !seals || len(text) == 0 {
		return store.Value{Body: append([]byte{}, text...), Size: len(text)}, nil
	}

	body, err := segment.SealPayload(text, cipher)
	if err != nil {
		return store.Value{}, errNoKey(err)
	}
	return store.Value{Sealed: true, Body: body, Size: len(text)}, nil
}

// seals reports whether what belongs to the jobs of a queue with these options is encrypted, as their history is.
func (s *Service) seals(storedOptions []byte) bool {
	options, _ := broker.ParseOptions(storedOptions) // unreadable options count as defaults, as in a round
	return options.EncryptionEnabled || options.EverEncrypted && s.env.Keys.CanSeal()
}

// owner is the job that has a step.
type owner struct {
	app   store.App
	queue int64
	job   uuid.UUID
}

// cipher returns that of a step's value. A wait for a signal or a message holds the stored form of that, so the name
// is the signal's for KindSignal.
func (s *Service) cipher(of owner, kind stepinfo.Kind, name string) *seal.Cipher {
	switch kind {
	case stepinfo.KindSignal:
		return s.env.Keys.Signal(of.app.Tenant, of.app.Name, name)
	case stepinfo.KindReceive:
		return s.messageCipher(of.queue, of.job)
	default:
		return s.env.Keys.Step(of.queue, of.job, name)
	}
}

// messageCipher is that of a step whose name no handler can use.
func (s *Service) messageCipher(queue int64, job uuid.UUID) *seal.Cipher {
	return s.env.Keys.Step(queue, job, "\nmessage")
}

// describe returns the wire form of a row, without its value.
func describe(row *store.Step) stepinfo.Step {
	step := stepinfo.Step{Name: row.Name, Kind: row.Kind, State: row.State, StartedAt: row.StartedAt.UTC()}
	if row.EndedAt != nil && row.State != stepinfo.Waiting {
		step.EndedAt = row.EndedAt.UTC()
	}
	if row.Deadline != nil {
		step.DueAt = row.Deadline.UTC()
	}
	if row.Deadline != nil && step.EndedAt.After(step.DueAt) {
		step.EndedAt = step.DueAt
	}

	switch {
	case row.Awaits == nil:
	case row.Kind == stepinfo.KindRun:
		step.Flow = *row.Awaits
	case row.Kind == stepinfo.KindReceive:
		step.Topics = store.TopicsOf(*row.Awaits)
	case *row.Awaits != row.Name:
		step.Signal = *row.Awaits
	}
	return step
}

// decode returns the wire form of a row. After an error, that only lacks the value.
func (s *Service) decode(of owner, row *store.Step) (stepinfo.Step, error) {
	step := describe(row)
	if len(row.Body) == 0 {
		return step, nil
	}
	if !row.Sealed {
		step.Value = row.Body
		return step, nil
	}

	text, err := segment.OpenPayload(row.Body, s.cipher(of, row.Kind, cmp.Or(step.Signal, step.Name)))
	if err != nil {
		return step, errNoKey(err)
	}
	step.Value = json.RawMessage(text)
	return step, nil
}
