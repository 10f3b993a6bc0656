package action

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"waggle/api/auth"
	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

const (
	redrivePolicyName = "RedrivePolicy"

	defaultMaxReceiveCount = "10"
	highestMaxReceiveCount = 1000
	maxRedriveSources      = 10
	maxARNBytes            = 256
)

// The values of redrivePermission.
const (
	allowAll = "allowAll"
	denyAll  = "denyAll"
	byQueue  = "byQueue"
)

// redrivePolicy is the JSON form of that attribute.
type redrivePolicy struct {
	TargetARN string `json:"deadLetterTargetArn"`
	// MaxReceiveCount is read from a number or a string, and written as a number.
	MaxReceiveCount json.Number `json:"maxReceiveCount"`
}

// redriveAllowPolicy is the JSON form of that attribute.
type redriveAllowPolicy struct {
	Permission string   `json:"redrivePermission"`
	SourceARNs []string `json:"sourceQueueArns,omitempty"`
}

func (c *queueConfig) showRedrive() string {
	if c.settings.DeadLetterQueue == "" {
		return ""
	}
	return encodePolicy(redrivePolicy{
		TargetARN:       cmp.Or(c.settings.DeadLetterARN, c.service.queueARN(c.settings.DeadLetterQueue)),
		MaxReceiveCount: json.Number(fmt.Sprint(c.settings.MaxReceiveCount)),
	})
}

// setRedrive makes the checks that need no database. checkRedriveTarget makes the others.
func (c *queueConfig) setRedrive(value string) error {
	var policy redrivePolicy
	if err := decodePolicy(value, &policy); err != nil {
		return err
	}
	if policy == (redrivePolicy{}) {
		c.settings.DeadLetterQueue = ""
		c.settings.DeadLetterARN = ""
		c.settings.MaxReceiveCount = 0
		return nil
	}

	digits := cmp.Or(policy.MaxReceiveCount.String(), defaultMaxReceiveCount)
	count, err := parseInRange(digits, 1, highestMaxReceiveCount)
	if err != nil {
		return fmt.Errorf("maxReceiveCount %w", err)
	}

	target := nameInARN(policy.TargetARN)
	switch {
	case !validARN(policy.TargetARN):
		return errors.New("deadLetterTargetArn must be the ARN of a queue")
	case target == c.name:
		return errors.New("a queue cannot be its own dead-letter queue")
	case isFIFO(target) != isFIFO(c.name):
		return errors.New("the dead-letter queue must be of the same type as its source, standard or FIFO")
	}

	c.settings.DeadLetterQueue = target
	c.settings.DeadLetterARN = policy.TargetARN
	c.settings.MaxReceiveCount = int(count)
	return nil
}

// checkRedriveTarget refuses a dead-letter queue that the caller cannot send to, or that does not allow this source.
func (s *Service) checkRedriveTarget(ctx context.Context, caller *Caller, c *queueConfig) error {
	name := c.settings.DeadLetterQueue
	if name == "" {
		return nil
	}
	if err := caller.check(auth.WriteOnly, grant.ToProduce(name)); err != nil {
		return err
	}

	target, err := s.readQueue(ctx, caller, name)
	if errors.Is(err, broker.ErrUnknownQueue) {
		return protocol.InvalidParameterValue.Errorf(
			"invalid value for the parameter RedrivePolicy: the dead-letter queue %s does not exist; create it", name,
		)
	}
	if err != nil {
		return err
	}

	if !target.settings.allowsSource(c.name) {
		return protocol.InvalidParameterValue.Errorf(
			"invalid value for the parameter RedrivePolicy: the RedriveAllowPolicy of %s excludes this queue", name,
		)
	}
	return nil
}

func (s *settings) allowsSource(name string) bool {
	if s.RedrivePermission == byQueue {
		return slices.ContainsFunc(s.RedriveSources, func(arn string) bool { return nameInARN(arn) == name })
	}
	return s.RedrivePermission != denyAll
}

func (c *queueConfig) showRedriveAllow() string {
	if c.settings.RedrivePermission == "" {
		return ""
	}
	return encodePolicy(redriveAllowPolicy{c.settings.RedrivePermission, c.settings.RedriveSources})
}

func (c *queueConfig) setRedriveAllow(value string) error {
	var policy redriveAllowPolicy
	if err := decodePolicy(value, &policy); err != nil {
		return err
	}

	sources := len(policy.SourceARNs)
	switch {
	case !slices.Contains([]string{"", allowAll, denyAll, byQueue}, policy.Permission):
		return errors.New("redrivePermission must be allowAll, denyAll or byQueue")
	case policy.Permission != byQueue && sources > 0:
		return errors.New("sourceQueueArns needs the redrivePermission byQueue")
	case policy.Permission == byQueue && (sources == 0 || sources > maxRedriveSources):
		return fmt.Errorf("byQueue needs 1 to %d sourceQueueArns", maxRedriveSources)
	}
	for _, arn := range policy.SourceARNs {
		if !validARN(arn) {
			return fmt.Errorf("%.80q is not the ARN of a queue", arn)
		}
	}

	c.settings.RedrivePermission = policy.Permission
	c.settings.RedriveSources = policy.SourceARNs
	return nil
}

// validARN reports whether the text ends in a queue's name, and can be stored and shown.
func validARN(arn string) bool {
	return len(arn) <= maxARNBytes && allowedText(arn) && validName(nameInARN(arn))
}

// nameInARN returns the last part of an ARN. The region and the account are ignored, as in a queue URL.
func nameInARN(arn string) string { return arn[strings.LastIndexByte(arn, ':')+1:] }

// decodePolicy reads one JSON object without unknown members. Empty text stands for an empty object.
func decodePolicy(text string, policy any) error {
	decoder := json.NewDecoder(strings.NewReader(cmp.Or(text, "{}")))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(policy); err != nil {
		return fmt.Errorf("it is not a JSON object with the policy's members: %.200q", err.Error())
	}

	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return errors.New("there is text after the JSON object")
	}
	return nil
}

func encodePolicy(policy any) string {
	text, _ := json.Marshal(policy) // strings and an integer always encode
	return string(text)
}
