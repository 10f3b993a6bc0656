package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/client"
	"waggle/fault"
	"waggle/feature"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/ineffective"
	"waggle/internal/lib/spelling"
)

const (
	maxPreviewBytes    = 2 << 20
	maxPreviewSettings = 200
	// maxProblemRunes bounds the text of a problem, which can quote a value.
	maxProblemRunes = 1000
)

type previewRequest struct {
	client.Declaration
	// Earlier is how many of this kind the caller will create first.
	Earlier uint32 `json:"earlier"`
}

func readPreview(data []byte) (r previewRequest, err error) {
	if len(data) > maxPreviewBytes {
		return r, fmt.Errorf("a declaration has at most %d bytes", maxPreviewBytes)
	}
	if err := jsonwire.Check(data); err != nil {
		return r, badBody(err)
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return r, badBody(err)
	}
	if len(r.Settings) > maxPreviewSettings {
		return r, fmt.Errorf("a declaration has at most %d settings", maxPreviewSettings)
	}
	return r, nil
}

// preview is POST /api/v1/configure/preview. The checks stop at their first refusal, so it repeats them without the
// refused settings to find the other problems.
func (s *declarationHandlers) preview(x *web.Exchange) {
	request, ok := parseBody(x, readPreview)
	if !ok {
		return
	}
	check := map[string]func(*web.Exchange, *previewRequest, *client.Preview) error{
		client.DeclaredQueue:    s.previewQueue,
		client.DeclaredGroup:    s.previewGroup,
		client.DeclaredSchedule: s.previewSchedule,
	}[request.Kind]
	if check == nil {
		x.Fail(http.StatusBadRequest, errDeclarationKind.Error(), "")
		return
	}

	var preview client.Preview
	for err := check(x, &request, &preview); err != nil; err = check(x, &request, &preview) {
		if x.LacksGrant(err) {
			return
		}

		problems := request.problemsOf(err, preview.Before)
		if problems == nil {
			failDeclaration(x, err)
			return
		}
		if !request.drop(problems, &preview) {
			break
		}
	}

	if len(preview.Problems) > 0 {
		preview.After, preview.Warnings = nil, nil
	}
	x.Marshal(preview, nil)
}

// drop records the first problem of each setting, and reports whether it has removed a setting from the request.
func (r *previewRequest) drop(problems []client.PreviewFinding, p *client.Preview) bool {
	before := len(r.Settings)
	for _, problem := range problems {
		delete(r.Settings, problem.Setting)
		isSame := func(other client.PreviewFinding) bool { return other.Setting == problem.Setting }
		if !slices.ContainsFunc(p.Problems, isSame) {
			problem.Text = spelling.Clip(problem.Text, maxProblemRunes)
			p.Problems = append(p.Problems, problem)
		}
	}
	return len(r.Settings) < before
}

// dropUnknown refuses the settings that p.Before lacks.
func (r *previewRequest) dropUnknown(p *client.Preview) {
	known := slices.Sorted(maps.Keys(p.Before))
	if r.Kind == client.DeclaredSchedule {
		known = append(known, "payload") // the usual form in a file
	}

	for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
		if p.Before[name] != nil {
			continue
		}

		text := "unknown key; the keys here are " + strings.Join(known, ", ")
		if meant := spelling.NearMiss(name, known); meant != "" && meant != name {
			text = "unknown key; did you mean " + meant + "?"
		}
		r.drop([]client.PreviewFinding{{Setting: name, Text: text}}, p)
	}
}

// problemsOf returns nil for an error that says nothing about the declaration, such as an outage.
func (r *previewRequest) problemsOf(err error, known object) []client.PreviewFinding {
	var invalid *broker.InvalidOptionError
	var filter *broker.InvalidFilterError
	var refusal *feature.Error
	problem := client.PreviewFinding{Setting: leadingSetting(err, known), Text: err.Error()}

	switch cause := broker.CauseOf(err); {
	case errors.As(err, &filter):
		problem.Setting = filter.Setting
	case errors.As(err, &invalid):
		return r.invalidProblems(invalid, known)
	case errors.Is(err, broker.ErrDeliveryChange):
		problem.Setting = "delivery"
	case errors.Is(err, broker.ErrLimit):
		problem.Text = "the tenant would have too many " + r.Kind + "s; delete some, or raise the brokers' limit"
	case errors.Is(err, broker.ErrKeyedMessages):
	case errors.As(err, &refusal) && refusal.Status != http.StatusTooManyRequests:
	case cause.Reason == fault.MigrationRequired, cause.Reason == fault.Encryption:
		problem.Text = cause.Error()
	default:
		return nil
	}
	return []client.PreviewFinding{problem}
}

// invalidProblems returns a problem for each invalid value, or one for an invalid combination.
func (r *previewRequest) invalidProblems(invalid *broker.InvalidOptionError, known object) []client.PreviewFinding {
	var values []client.PreviewFinding
	combination := client.PreviewFinding{Text: invalid.Reason}
	for _, name := range slices.Backward(invalid.Invalid) {
		if r.Settings[name] != nil || combination.Setting == "" {
			combination.Setting = name
		}
		if !strings.Contains(invalid.Reason, name+" cannot be ") {
			continue
		}

		remedy := "see docs/reference/options.md"
		if json.Unmarshal(known[name], new(bool)) == nil {
			remedy = "use true or false"
		}
		text := fmt.Sprintf("cannot be %.100s; %s", r.Settings[name], remedy)
		if len(invalid.Invalid) == 1 && strings.Contains(invalid.Reason, " (use ") {
			text = strings.TrimPrefix(invalid.Reason, "invalid options: "+name+" ")
		}
		values = append(values, client.PreviewFinding{Setting: name, Text: text})
	}

	if values == nil {
		return []client.PreviewFinding{combination}
	}
	return values
}

var leadingWord = regexp.MustCompile(`^\w*`)

// leadingSetting returns the setting with which an error's text begins, or "".
func leadingSetting(err error, known object) string {
	word := leadingWord.FindString(err.Error())
	for _, name := range []string{word, word + "JSON"} {
		if known[name] != nil {
			return name
		}
	}
	return ""
}

func invalidSetting(name string, err error) error {
	return &broker.InvalidOptionError{Invalid: []string{name}, Reason: err.Error()}
}

// checkPreviewedQueue checks the grant and the name.
func checkPreviewedQueue(x *web.Exchange, name string) error {
	if err := x.Access.Check(grant.ToManage(name)); err != nil {
		return err
	}
	if name == "" {
		return invalidSetting("", errors.New("the queue's name is empty"))
	}
	if err := checkName("the queue's name", name); err != nil {
		return invalidSetting("", err)
	}
	return nil
}

func (s *declarationHandlers) previewQueue(x *web.Exchange, r *previewRequest, p *client.Preview) error {
	if err := checkPreviewedQueue(x, r.Queue); err != nil {
		return err
	}

	request := broker.ConfigureRequest{Tenant: x.Tenant, Queue: r.Queue, Options: map[string]any{}}
	request.RefuseUnused = !x.StrictQueen()
	for name, raw := range r.Settings {
		value, err := readScalar(raw)
		if err != nil {
			return invalidSetting(name, errors.New("the number is too large"))
		}
		request.Options[name] = value
	}
	if err := liftNames(&request); err != nil {
		return invalidSetting(leadingSetting(err, r.Settings), err)
	}

	before, after, err := s.broker.PreviewQueue(x.Context(), request, int64(r.Earlier))
	p.Exists, p.Version = before.Version != 0, before.Version
	p.Before, p.After = settingsObject(before.Options), settingsObject(after.Options)
	p.Warnings = findingsOf(ineffective.QueueOptions(after.Options, request.Options))
	r.dropUnknown(p)
	return err
}

func (s *declarationHandlers) previewGroup(x *web.Exchange, r *previewRequest, p *client.Preview) error {
	if err := checkPreviewedQueue(x, r.Queue); err != nil {
		return err
	}
	if err := checkDeclaredGroup(r.Name); err != nil {
		return invalidSetting("", err)
	}

	p.Before = groupObject(broker.GroupSettings{})
	r.dropUnknown(p)
	request := broker.ConfigureGroupRequest{Tenant: x.Tenant, Queue: r.Queue, Group: r.Name}
	for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
		if err := readGroupSetting(x, r.Settings, name, &request); err != nil {
			return invalidSetting(name, err)
		}
	}

	group, err := s.broker.PreviewGroup(x.Context(), request, int64(r.Earlier))
	p.Exists, p.Before, p.After = group.Exists, groupObject(group.Before), groupObject(group.After)
	p.Warnings = s.groupWarnings(x, group.After)
	return err
}

func checkDeclaredGroup(name string) error {
	switch {
	case name == "":
		return errors.New("the group's name is empty; the default group is called " + broker.QueueMode)
	case strings.HasPrefix(name, destinationGroup):
		return errors.New(destinationNote + "; change it there")
	}
	return checkStoredName("the group's name", name)
}

// findingsOf takes warnings that begin with their setting.
func findingsOf(warnings []string) (findings []client.PreviewFinding) {
	for _, text := range warnings {
		findings = append(findings, client.PreviewFinding{Setting: leadingWord.FindString(text), Text: text})
	}
	return findings
}

func (s *declarationHandlers) groupWarnings(x *web.Exchange, settings broker.GroupSettings) []client.PreviewFinding {
	warnings := findingsOf(ineffectiveSettings(settings))
	if highest := s.broker.HighestMaxOpen(); settings.MaxOpen > highest {
		text := fmt.Sprintf("counts as %d on this broker; give the brokers more memory", highest)
		warnings = append(warnings, client.PreviewFinding{Setting: "maxOpen", Text: text})
	}
	return warnings
}
