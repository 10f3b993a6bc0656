package api

import (
	"cmp"
	"fmt"

	"waggle/broker"
)

// fieldReader reads several fields of an object and keeps the first error.
type fieldReader struct {
	object
	err error
}

func (r *fieldReader) note(err error) { r.err = cmp.Or(r.err, err) }

func (r *fieldReader) text(name, otherwise string) string {
	text, err := r.object.text(name, false)
	if r.note(err); text == nil {
		return otherwise
	}
	return *text
}

// name reads a required name.
func (r *fieldReader) name(field string) string {
	text := r.text(field, "")
	if r.note(checkName(field, text)); text == "" {
		r.note(fmt.Errorf("%s is required", field))
	}
	return text
}

func (r *fieldReader) flag(name string) bool {
	on, err := r.object.flag(name, false)
	r.note(err)
	return on
}

// destination reads the queue, partition and metadata of a message.
func (r *fieldReader) destination() broker.PushItem {
	m := broker.PushItem{Queue: r.name("queue"), Partition: r.text("partition", broker.DefaultPartition)}
	r.note(checkName("partition", m.Partition))
	metadata := metadataOf(r.object)
	r.note(new(metadataDecoder).decode(&metadata, !isAbsent(r.object["partition"]), &m))
	return m
}
