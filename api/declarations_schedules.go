package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/client"
	"waggle/feature"
	"waggle/feature/cron"
	"waggle/internal/domain/grant"
)

// scheduleDefaults returns every setting of a schedule.
func scheduleDefaults() object {
	return settingsObject(map[string]any{
		"cron": nil, "timezone": "UTC", "catchUp": "last", "paused": false, "queue": nil, "partition": nil,
		"payloadJSON": "{}", "key": nil, "headers": nil, "schemaVersion": nil, "wire": nil,
	})
}

// scheduleObject returns the settings from which readDeclaredSchedule makes the same schedule again.
func scheduleObject(d cron.Definition) object {
	m := d.Message
	text := appendField(nil, `{"cron":`, d.Cron)
	text = appendField(text, `,"timezone":`, d.Timezone)
	text = appendField(text, `,"catchUp":`, d.CatchUp)
	text = appendFlag(text, `,"paused":`, d.Paused)
	text = appendField(text, `,"queue":`, m.Queue)
	text = jsonwire.AppendString(append(text, `,"payloadJSON":`...), appendData(nil, m.Metadata, m.Payload))

	_, hasKey := m.Metadata.RawKey()
	if !m.ByKey && (hasKey || m.Partition != broker.DefaultPartition) {
		text = appendField(text, `,"partition":`, m.Partition)
	}

	given, _ := objectOf(append(appendMetadata(text, m.Metadata), '}'))
	settings := scheduleDefaults()
	maps.Copy(settings, given)
	return settings
}

// readDeclaredSchedule puts the given settings over the current ones.
func readDeclaredSchedule(name string, current, given object) (cron.Definition, error) {
	fields := maps.Clone(current)
	maps.Copy(fields, given)

	r := fieldReader{object: fields}
	fields["payload"] = json.RawMessage(strings.TrimSpace(r.text("payloadJSON", "{}")))
	inBody := slices.Concat([]byte("["), fields["payload"], []byte("]")) // as deep as in the request that stores it
	if r.err != nil || !json.Valid(fields["payload"]) || jsonwire.Check(inBody) != nil {
		return cron.Definition{}, errors.New("payloadJSON must be a string that holds valid JSON")
	}

	delete(fields, "payloadJSON")
	return readSchedule(name, fields)
}

// storedSchedule returns nil if there is none of that name.
func (s *declarationHandlers) storedSchedule(x *web.Exchange, name string) (*cron.Definition, error) {
	stored, message, err := s.schedules.Get(x.Context(), x.Tenant, name)
	if refusal, ok := errors.AsType[*feature.Error](err); ok && refusal.Status == http.StatusNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &cron.Definition{
		Name: name, Cron: stored.Cron, Timezone: stored.Timezone, CatchUp: stored.CatchUp,
		Paused: stored.NextAt == nil, Message: message,
	}, nil
}

// declaredSchedules leaves the grants to the service.
func (s *declarationHandlers) declaredSchedules(
	x *web.Exchange, after *client.Declaration,
) (visible []client.Declaration, more bool, err error) {
	schedules, more, err := s.schedules.List(x.Context(), x.Tenant, after.Name, declarationPage)
	if refusal, ok := errors.AsType[*feature.Error](err); ok && refusal.Code == "feature_gated" {
		return nil, false, nil
	}

	for _, listed := range schedules {
		after.Name = listed.Name
		stored, err := s.storedSchedule(x, listed.Name)
		if err != nil {
			return nil, false, err
		}
		if stored != nil {
			visible = append(visible, client.Declaration{
				Kind: client.DeclaredSchedule, Name: listed.Name,
				Settings: withoutDefaults(scheduleObject(*stored), scheduleDefaults()),
			})
		}
	}
	return visible, more, err
}

func (s *declarationHandlers) previewSchedule(x *web.Exchange, r *previewRequest, p *client.Preview) error {
	if r.Name == "" || len(r.Name) > maxScheduleName || checkName("name", r.Name) != nil {
		return invalidSetting("", fmt.Errorf("a name has 1 to %d bytes, without control characters", maxScheduleName))
	}

	stored, err := s.storedSchedule(x, r.Name)
	if err != nil {
		return err
	}
	p.Before = scheduleDefaults()
	created := int64(r.Earlier) + 1
	if stored != nil {
		if err := grant.RequireStored(x.Context(), grant.ToManage(stored.Message.Queue)); err != nil {
			return err
		}
		p.Exists, p.Before, created = true, scheduleObject(*stored), 0
	}

	r.dropUnknown(p)
	d, err := readDeclaredSchedule(r.Name, p.Before, r.Settings)
	if err != nil {
		return invalidSetting(leadingSetting(err, p.Before), err)
	}
	if err := x.Access.Check(grant.ToManage(d.Message.Queue)); err != nil {
		return err
	}

	p.After = scheduleObject(d)
	if len(p.Changed()) == 0 {
		return nil
	}
	return s.schedules.Preview(x.Context(), x.Tenant, d, created)
}
