package spool

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/fault"
	"waggle/pg"
)

const (
	// sectionsFolder holds one spool directory per section. Earlier releases ignore it, because its name is no UUID.
	sectionsFolder = "sources"
	// sectionBatchMessages bounds the work that a failed call of the sink repeats.
	sectionBatchMessages = 500
	// offerTimeout bounds the attempt to store a message before it is spooled. GitHub waits 10 s for a response.
	offerTimeout = 3 * time.Second
)

// Sink stores the messages of a section, in order. It may be given a message more than once, and must store it once.
// The spool uses only a message's Tenant and its Queue, which names the source. The other fields are the sink's own.
//
// broker.CauseOf classifies its error. Replay retries after a temporary one, and keeps the file after any other.
type Sink func(context.Context, []broker.Accepted) error

// sinkError marks an error of the sink.
type sinkError struct{ error }

func (e sinkError) Unwrap() error { return e.error }

// openSections opens the configured sections, and those that an earlier configuration has left behind.
func (s *Spool) openSections(ctx context.Context) error {
	leftover, err := usedSections(filepath.Join(s.config.Dir, sectionsFolder))
	if err != nil {
		return err
	}
	return s.AddSections(ctx, slices.Concat(s.config.Sections, leftover))
}

// AddSections opens those of the sections that are not open yet. They stay open until Close. It may run beside Offer,
// but not beside itself, Attach, SetSink, Start or Close.
func (s *Spool) AddSections(ctx context.Context, names []string) error {
	for _, name := range names {
		if s.currentSections()[name] != nil {
			continue
		}

		config := s.config
		config.Dir = filepath.Join(s.config.Dir, sectionsFolder, name)
		config.Broker = s.Broker
		section, err := open(ctx, config, s)
		if err != nil {
			return err
		}
		section.sink = s.sink

		sections := map[string]*Spool{name: section}
		maps.Copy(sections, s.currentSections())
		s.sections.Store(&sections)
		if s.started {
			section.Start()
		}
	}
	return nil
}

// currentSections returns the open sections by name. The caller must not change the map.
func (s *Spool) currentSections() map[string]*Spool {
	sections := s.sections.Load()
	if sections == nil {
		return nil
	}
	return *sections
}

// usedSections returns the sections that have a subdirectory, and so may have files or a record in the database.
func usedSections(folder string) ([]string, error) {
	sections, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var used []string
	for _, section := range sections {
		if !section.IsDir() {
			continue
		}
		entries, err := os.ReadDir(filepath.Join(folder, section.Name()))
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(entries, fs.DirEntry.IsDir) {
			used = append(used, section.Name())
		}
	}
	return used, nil
}

// withSections returns the spool itself, followed by its sections.
func (s *Spool) withSections() []*Spool {
	all := []*Spool{s}
	for _, section := range s.currentSections() {
		all = append(all, section)
	}
	return all
}

// Offer stores the messages of one request by calling store, or writes all of them to a section and reports that they
// were spooled. It spools them if store fails temporarily, even with an unknown outcome, and while their source has
// earlier spooled messages. There must be at least one message, and all must have the same tenant and source.
// queue is where the source stores them, or empty for a table.
func (s *Spool) Offer(
	ctx context.Context, section, queue string, messages []broker.Accepted, store func(context.Context) error,
) (spooled bool, err error) {
	target := s.currentSections()[section]
	if target == nil {
		return false, fmt.Errorf("the spool has no section %q", section)
	}

	if !target.mustSpool(ctx, messages) {
		limited, cancel := context.WithTimeout(pg.FailFast(ctx), offerTimeout)
		err := store(limited)
		cancel()
		if err == nil || !isTemporary(broker.CauseOf(err)) {
			return false, err
		}
	}

	if queue != "" {
		if err := s.refusals(ctx, messages[0].Tenant, []string{queue})[queue]; err != nil {
			return false, err
		}
	}

	for i := range messages {
		messages[i].ID = uuid.Must(uuid.NewV7())
	}
	err = target.write(messages)
	return err == nil, err
}

// mustSpool reports whether messages have to go to disk without an attempt to store them.
func (s *Spool) mustSpool(ctx context.Context, messages []broker.Accepted) bool {
	if s.paused() {
		return true
	}
	if !s.backlog.Load() {
		return false
	}

	tenant := messages[0].Tenant
	items := make([]broker.PushItem, len(messages))
	for i := range messages {
		items[i] = messages[i].PushItem
	}
	if !s.sinkIsFailing() {
		return s.throttle(ctx, tenant, items)
	}

	// Replay is not moving, so there is no rate to adapt to.
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holdsAny(queuesOf(tenant, items))
}

// isTemporary reports whether a write is expected to succeed later without a change to the message or the setup.
func isTemporary(cause fault.Cause) bool {
	switch cause.Reason {
	case fault.OutcomeUnknown, fault.Contention, fault.Overloaded:
		return true
	}
	return isOutage(cause)
}

func (s *Spool) setStalled(stalled bool) {
	if s.stalled.Swap(stalled) != stalled {
		s.update(func() {})
	}
}

// sinkIsFailing reports whether this is a section whose last attempt to replay has failed.
func (s *Spool) sinkIsFailing() bool { return s != s.root && s.stalled.Load() }

func (s *Spool) batchLimit() int {
	if s != s.root {
		return sectionBatchMessages
	}
	return batchMessages
}

// freeBytes returns how much more the directory may hold. All sections together get half of the limit, so that a
// public source cannot leave pushes without space.
func (s *Spool) freeBytes() int64 {
	var sections, pushes Status
	for _, section := range s.root.currentSections() {
		section.addTo(&sections)
	}
	s.root.addTo(&pushes)

	free := s.config.MaxBytes - pushes.Bytes - sections.Bytes
	if s == s.root {
		return free
	}
	return min(free, s.config.MaxBytes/2-sections.Bytes)
}
