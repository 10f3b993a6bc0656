package action

import (
	"context"
	"maps"
	"strings"
	"unicode/utf8"

	"waggle/api/sqs/protocol"
)

// The limits of tags. Lengths are in characters.
const (
	maxTags           = 50
	maxTagKeyLength   = 128
	maxTagValueLength = 256
	reservedTagPrefix = "aws:"
)

var errTooManyTags = protocol.InvalidParameterValue.Errorf("a queue can have at most %d tags", maxTags)

func checkTags(tags map[string]string) error {
	if len(tags) > maxTags {
		return errTooManyTags
	}

	invalid := protocol.InvalidParameterValue
	for key, value := range tags {
		switch {
		case key == "" || utf8.RuneCountInString(key) > maxTagKeyLength:
			return invalid.Errorf("the tag key %.80q must have 1 to %d characters", key, maxTagKeyLength)
		case utf8.RuneCountInString(value) > maxTagValueLength:
			return invalid.Errorf("the value of the tag %.80q must have at most %d characters", key, maxTagValueLength)
		case !allowedText(key) || !allowedText(value):
			return invalid.Errorf("the tag %.80q must be UTF-8 text without control characters", key)
		case strings.HasPrefix(strings.ToLower(key), reservedTagPrefix):
			return invalid.Errorf("the tag key %.80q has the reserved prefix %s", key, reservedTagPrefix)
		}
	}
	return nil
}

func (s *Service) tagQueue(ctx context.Context, caller *Caller, in *protocol.TagQueue) (*protocol.Empty, error) {
	name, err := nameOf(in.Target)
	if err != nil {
		return nil, err
	}
	if len(in.Tags) == 0 {
		return nil, protocol.MissingParameter.Errorf("the request must contain the parameter Tags")
	}
	if err := checkTags(in.Tags); err != nil {
		return nil, err
	}

	return &protocol.Empty{}, s.alterQueue(ctx, caller, name, func(c *queueConfig) error {
		if c.settings.Tags == nil {
			c.settings.Tags = map[string]string{}
		}
		maps.Copy(c.settings.Tags, in.Tags)

		if len(c.settings.Tags) > maxTags {
			return errTooManyTags
		}
		return nil
	})
}

func (s *Service) untagQueue(ctx context.Context, caller *Caller, in *protocol.UntagQueue) (*protocol.Empty, error) {
	name, err := nameOf(in.Target)
	if err != nil {
		return nil, err
	}
	if len(in.TagKeys) == 0 {
		return nil, protocol.MissingParameter.Errorf("the request must contain the parameter TagKeys")
	}

	return &protocol.Empty{}, s.alterQueue(ctx, caller, name, func(c *queueConfig) error {
		for _, key := range in.TagKeys {
			delete(c.settings.Tags, key)
		}
		return nil
	})
}

func (s *Service) listQueueTags(ctx context.Context, caller *Caller, in *protocol.ListQueueTags,
) (*protocol.QueueTags, error) {
	q, err := s.readTarget(ctx, caller, in.Target)
	if err != nil {
		return nil, err
	}
	return &protocol.QueueTags{Tags: q.settings.Tags}, nil
}
