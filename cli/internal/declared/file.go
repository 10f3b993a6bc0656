// Package declared implements `waggle export` and `waggle apply`.
//
// [Parse] checks the shape of a file. The broker alone knows the settings and their rules, so [File.Plan] has it
// preview each queue, group and schedule, and gives its findings their lines. [Apply] then uses the ordinary routes,
// with their grants and audit entries. [Export] writes a file whose plan is empty.
package declared

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"waggle/cli/internal/value"
	"waggle/client"
	"waggle/internal/lib/spelling"
	"waggle/internal/lib/textfile"
	"waggle/internal/lib/yamlfile"
)

const (
	// MaxFileBytes is the size of the largest file.
	MaxFileBytes = 16 << 20
	// maxFindings bounds the errors that are kept, because aliases repeat them.
	maxFindings = 10_000
	// maxPathName is where a name is cut in the path of an error.
	maxPathName = 64
)

// textSettings take their value as it is written, even if it looks like a number or a flag.
var textSettings = []string{
	"namespace", "task", "defaultPartition", "retentionSinkHold", "delivery", "filter",
	"cron", "timezone", "catchUp", "queue", "partition", "key", "payloadJSON",
}

// File is what could be read of a configuration file.
type File struct {
	name           string
	items          []item
	pauses         []taskPause
	errs, warnings []*yamlfile.Error
}

// place is a key in the file.
type place struct {
	path string
	line int
}

// item is a queue, a group or a schedule. A queue precedes its groups.
type item struct {
	client.Declaration
	place
	// settings has the place of each setting.
	settings map[string]place
}

// Parse reads a file's content, and collects its mistakes for Err.
func Parse(name string, content []byte) *File {
	f := &File{name: name}
	root := f.document(content)
	if root == nil {
		return f
	}

	for _, section := range f.entries(entry{place: place{line: root.Line}, value: root}) {
		switch {
		case section.name == "queues":
			for _, queue := range f.entries(section) {
				f.readQueue(queue)
			}
		case section.name == "schedules":
			for _, schedule := range f.entries(section) {
				d := client.Declaration{Kind: client.DeclaredSchedule, Name: schedule.name}
				f.add(d, schedule.place, f.entries(schedule))
			}
		case section.name == "tasks":
			for _, app := range f.entries(section) {
				f.readTasks(app)
			}
		case !strings.HasPrefix(section.name, "x-"):
			f.failUnknown(section, "queues", "schedules", "tasks", "x-NAME for anchors")
		}
	}
	return f
}

// Err returns the mistakes that Parse and Plan have found, by line. Each is a *yamlfile.Error.
func (f *File) Err() error {
	return errors.Join(yamlfile.InFile(f.name, yamlfile.FirstByLine(slices.Clone(f.errs), "errors"))...)
}

// Warnings returns what Plan has found, by line.
func (f *File) Warnings() []error {
	return yamlfile.InFile(f.name, yamlfile.FirstByLine(slices.Clone(f.warnings), "warnings"))
}

// document returns the top-level value, or nil after an error.
func (f *File) document(content []byte) *yaml.Node {
	if len(content) > MaxFileBytes {
		f.fail(place{line: 1}, "the file is larger than %d MiB; split it", MaxFileBytes>>20)
		return nil
	}
	text, err := textfile.Decode(content)
	if err != nil {
		f.fail(place{line: 1}, "%v; save the file as UTF-8", err)
		return nil
	}

	documents, syntax := yamlfile.Documents(text)
	switch {
	case syntax != nil:
		f.errs = append(f.errs, syntax)
	case len(documents) == 0:
		f.fail(place{line: 1}, "the file is empty; `waggle export` prints the expected form")
	case len(documents) > 1:
		f.fail(place{line: documents[1].Line}, "the file must hold one YAML document")
	case f.fits(documents[0], 0, new(maxExpandedBytes)):
		return documents[0]
	}
	return nil
}

func (f *File) readQueue(queue entry) {
	var options, groups []entry
	for _, part := range f.entries(queue) {
		switch part.name {
		case "options":
			options = f.entries(part)
		case "groups":
			groups = f.entries(part)
		default:
			f.failUnknown(part, "options", "groups")
		}
	}

	f.add(client.Declaration{Kind: client.DeclaredQueue, Queue: queue.name}, queue.place, options)
	for _, group := range groups {
		d := client.Declaration{Kind: client.DeclaredGroup, Queue: queue.name, Name: group.name}
		f.add(d, group.place, f.entries(group))
	}
}

func (f *File) add(d client.Declaration, at place, settings []entry) {
	d.Settings = map[string]json.RawMessage{}
	places := map[string]place{}
	for _, setting := range settings {
		name, raw := setting.name, f.settingValue(setting)
		if name == "payload" && d.Kind == client.DeclaredSchedule {
			name, raw = "payloadJSON", jsonText(string(raw))
		}
		if other, twice := places[name]; twice {
			f.fail(setting.place, "give payload or payloadJSON, not both; see line %d", other.line)
		}

		places[name] = setting.place
		if raw != nil {
			d.Settings[name] = raw
		}
	}
	f.items = append(f.items, item{Declaration: d, place: at, settings: places})
}

// settingValue returns nil after an error.
func (f *File) settingValue(e entry) json.RawMessage {
	isScalar := e.value.Kind == yaml.ScalarNode
	switch {
	case isNull(e.value), e.name == "payload", e.name == "wire":
		return f.appendJSON(nil, e, typedScalar)
	case e.name == "topics", e.name == "headers", isScalar && slices.Contains(textSettings, e.name):
		return f.appendJSON(nil, e, textScalar)
	case !isScalar:
		return f.appendJSON(nil, e, typedScalar) // the broker says whether the key or the value is wrong
	}

	raw, err := value.Option(e.name, e.value.Value)
	if err != nil {
		f.fail(e.place, "%v", err)
		return nil
	}
	return raw
}

func (f *File) fail(at place, format string, args ...any) {
	if len(f.errs) < maxFindings {
		f.errs = append(f.errs, &yamlfile.Error{Line: at.line, Path: at.path, Cause: fmt.Sprintf(format, args...)})
	}
}

func (f *File) warn(at place, text string) {
	f.warnings = append(f.warnings, &yamlfile.Error{Line: at.line, Path: at.path, Cause: text})
}

func (f *File) failUnknown(e entry, known ...string) {
	if meant := spelling.NearMiss(e.name, known); meant != "" {
		f.fail(e.place, "unknown key; did you mean %s?", meant)
		return
	}
	f.fail(e.place, "unknown key; the keys here are %s", strings.Join(known, ", "))
}
