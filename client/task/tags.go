package task

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"waggle/internal/domain/taskinfo"
)

// TagValue is a string or an integer, which is sent in decimal.
type TagValue interface {
	~string | ~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

// WithTag labels the job, so that [App.Jobs] and `waggle job list` can find it. A job has up to 16 tags, within 1 KiB
// of JSON. The name is not empty and has no "=", and neither it nor the value has control characters.
//
// Jobs and flows that a handler submits with its context inherit the tags of its job, as far as they fit beside their
// own.
func WithTag[V TagValue](name string, value V) SendOption {
	text := tagText(reflect.ValueOf(value))
	return func(o *sendOptions) {
		if o.tags == nil {
			o.tags = map[string]string{}
		}
		o.tags[name] = text
	}
}

// tagText ignores a String method, so that the tag is the value that other languages see in the arguments.
func tagText(value reflect.Value) string {
	switch {
	case value.CanInt():
		return fmt.Sprint(value.Int())
	case value.CanUint():
		return fmt.Sprint(value.Uint())
	}
	return value.String()
}

// tagsOf ignores a bad header, which only a broker before 0.7.0 accepts.
func tagsOf(headers map[string]string) map[string]string {
	tags, err := taskinfo.ParseTags(headers[taskinfo.TagsHeader])
	if err != nil {
		return map[string]string{}
	}
	return tags
}

// tagsHeader encodes a job's own tags, which are valid, with those that it inherits from the context's job.
func tagsHeader(ctx context.Context, own map[string]string) string {
	header, _ := taskinfo.EncodeTags(own)
	parent := Current(ctx)
	if parent == nil || len(parent.Tags) == 0 {
		return header
	}

	tags := map[string]string{}
	maps.Copy(tags, own)
	for _, name := range slices.Sorted(maps.Keys(parent.Tags)) {
		if _, isOwn := own[name]; isOwn {
			continue
		}

		tags[name] = parent.Tags[name]
		longer, err := taskinfo.EncodeTags(tags)
		if err != nil {
			delete(tags, name)
			continue
		}
		header = longer
	}
	return header
}
