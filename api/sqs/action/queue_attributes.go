package action

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// The ranges of queue attributes.
const (
	minMessageBytes     = 1024
	minRetentionSeconds = 60
	maxRetentionSeconds = 14 * 24 * 60 * 60
	minKeyReuseSeconds  = 60
	maxKeyReuseSeconds  = 24 * 60 * 60
)

// queueAttribute is an attribute that clients can set.
type queueAttribute struct {
	// show returns the value in its canonical form, or nothing if the queue does not have the attribute.
	show func(*queueConfig) string
	// set returns the reason if the value is invalid.
	set func(c *queueConfig, value string) error
	// fifoOnly attributes are neither shown nor accepted for standard queues.
	fifoOnly bool
	// isPolicy selects the error InvalidParameterValue in place of InvalidAttributeValue.
	isPolicy bool
}

var queueAttributes = map[string]queueAttribute{
	"VisibilityTimeout": numberAttribute(0, maxVisibilitySeconds,
		func(c *queueConfig) int64 { return int64(c.options.LeaseTime) },
		(*queueConfig).setVisibility),
	"MessageRetentionPeriod": numberAttribute(minRetentionSeconds, maxRetentionSeconds,
		(*queueConfig).retention,
		(*queueConfig).setRetention),
	"DelaySeconds": numberAttribute(0, maxDelaySeconds,
		(*queueConfig).delay,
		(*queueConfig).setDelay),
	"MaximumMessageSize": numberAttribute(minMessageBytes, maxMessageBytes,
		func(c *queueConfig) int64 { return int64(c.settings.maxMessageBytes()) },
		func(c *queueConfig, bytes int64) { c.settings.MaximumMessageSize = int(bytes) }),
	"ReceiveMessageWaitTimeSeconds": numberAttribute(0, maxWaitSeconds,
		func(c *queueConfig) int64 { return c.settings.WaitSeconds },
		func(c *queueConfig, seconds int64) { c.settings.WaitSeconds = seconds }),

	"FifoQueue": {show: (*queueConfig).showFIFO, set: (*queueConfig).setFIFO},
	"ContentBasedDeduplication": fifoChoice("false", "true",
		func(s *settings) *bool { return &s.ContentBasedDeduplication }),
	"DeduplicationScope": fifoChoice("queue", "messageGroup",
		func(s *settings) *bool { return &s.DeduplicatePerGroup }),
	"FifoThroughputLimit": fifoChoice("perQueue", "perMessageGroupId",
		func(s *settings) *bool { return &s.ThroughputPerGroup }),

	redrivePolicyName:    {show: (*queueConfig).showRedrive, set: (*queueConfig).setRedrive, isPolicy: true},
	"RedriveAllowPolicy": {show: (*queueConfig).showRedriveAllow, set: (*queueConfig).setRedriveAllow, isPolicy: true},

	"SqsManagedSseEnabled":         {show: (*queueConfig).showEncryption, set: (*queueConfig).setEncryption},
	"KmsDataKeyReusePeriodSeconds": {show: (*queueConfig).showKeyReuse, set: (*queueConfig).setKeyReuse},

	"KmsMasterKeyId": emptyAttribute("KMS is not supported; use SqsManagedSseEnabled"),
	"Policy":         emptyAttribute("access policies are not supported; use the roles of access keys or tokens"),
}

// numberAttribute shows a value that HTTP has set outside the range as the nearest one within it. A client that
// writes the highest value back leaves a higher one as it is, because a shorter retention period would delete history.
func numberAttribute(low, high int64, get func(*queueConfig) int64, put func(*queueConfig, int64)) queueAttribute {
	return queueAttribute{
		show: func(c *queueConfig) string { return strconv.FormatInt(min(max(get(c), low), high), 10) },
		set: func(c *queueConfig, value string) error {
			n, err := parseInRange(value, low, high)
			if err != nil {
				return err
			}

			if n == high && get(c) > high {
				return nil
			}
			put(c, n)
			return nil
		},
	}
}

// fifoChoice is an attribute of FIFO queues with two values.
func fifoChoice(off, on string, field func(*settings) *bool) queueAttribute {
	return queueAttribute{
		fifoOnly: true,
		show: func(c *queueConfig) string {
			if *field(&c.settings) {
				return on
			}
			return off
		},
		set: func(c *queueConfig, value string) (err error) {
			*field(&c.settings), err = parseChoice(value, off, on)
			return err
		},
	}
}

// emptyAttribute accepts only the empty value, with which clients remove the attribute.
func emptyAttribute(reason string) queueAttribute {
	return queueAttribute{
		show: func(*queueConfig) string { return "" },
		set: func(_ *queueConfig, value string) error {
			if value != "" {
				return errors.New(reason)
			}
			return nil
		},
	}
}

func parseInRange(value string, low, high int64) (int64, error) {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < low || n > high {
		return 0, fmt.Errorf("%.80q is not an integer from %d to %d", value, low, high)
	}
	return n, nil
}

// parseChoice ignores case, because Python writes True.
func parseChoice(value, off, on string) (bool, error) {
	if !strings.EqualFold(value, off) && !strings.EqualFold(value, on) {
		return false, fmt.Errorf("%.80q is neither %s nor %s", value, off, on)
	}
	return strings.EqualFold(value, on), nil
}

func (c *queueConfig) setVisibility(seconds int64) {
	c.options.LeaseTime = int(seconds)
	c.changed["leaseTime"] = seconds
}

// retention exceeds every period for a queue that keeps its messages forever.
func (c *queueConfig) retention() int64 {
	seconds := int64(math.MaxInt64)
	if c.options.RetentionEnabled && c.options.RetentionSeconds > 0 {
		seconds = int64(c.options.RetentionSeconds)
	}
	if c.options.MaxWaitTimeSeconds > 0 {
		seconds = min(seconds, int64(c.options.MaxWaitTimeSeconds))
	}
	return seconds
}

func (c *queueConfig) setRetention(seconds int64) {
	if seconds == c.retention() {
		return
	}
	if int64(c.options.MaxWaitTimeSeconds) < seconds {
		c.options.MaxWaitTimeSeconds = 0
		c.changed["maxWaitTimeSeconds"] = nil
	}

	// retentionEnabled also switches on completedRetentionSeconds, which the client has not asked for.
	if !c.options.RetentionEnabled {
		c.changed["completedRetentionSeconds"] = nil
	}

	c.options.RetentionEnabled = true
	c.options.RetentionSeconds = int(seconds)
	c.changed["retentionEnabled"] = true
	c.changed["retentionSeconds"] = seconds
}

// delay includes the options that hold every message of the queue back.
func (c *queueConfig) delay() int64 {
	held := int64(max(c.options.DelayedProcessing, c.options.WindowBuffer))
	if isFIFO(c.name) {
		return held
	}
	return held + c.settings.DelaySeconds
}

func (c *queueConfig) setDelay(seconds int64) {
	if seconds == c.delay() {
		return
	}

	c.options.WindowBuffer = 0
	c.changed["windowBuffer"] = nil
	if !isFIFO(c.name) {
		c.options.DelayedProcessing = 0
		c.changed["delayedProcessing"] = nil
		c.settings.DelaySeconds = seconds
		return
	}
	c.options.DelayedProcessing = int(seconds)
	c.changed["delayedProcessing"] = seconds
}

func (c *queueConfig) showFIFO() string {
	if isFIFO(c.name) {
		return "true"
	}
	return ""
}

func (c *queueConfig) setFIFO(value string) error {
	fifo, err := parseChoice(value, "false", "true")
	if err == nil && fifo != isFIFO(c.name) {
		return errors.New("a queue's type cannot change; create another queue")
	}
	return err
}

func (c *queueConfig) showEncryption() string { return strconv.FormatBool(c.options.EncryptionEnabled) }

func (c *queueConfig) setEncryption(value string) error {
	enabled, err := parseChoice(value, "false", "true")
	if err != nil {
		return err
	}
	if enabled && !c.options.EncryptionEnabled && !c.service.Env.Keys.CanSeal() {
		return errors.New("the broker has no encryption key; start it with --encryption-keys-file, or set false")
	}

	c.options.EncryptionEnabled = enabled
	c.changed["encryptionEnabled"] = enabled
	return nil
}

func (c *queueConfig) showKeyReuse() string {
	if c.settings.KeyReuseSeconds == 0 {
		return ""
	}
	return strconv.FormatInt(c.settings.KeyReuseSeconds, 10)
}

func (c *queueConfig) setKeyReuse(value string) (err error) {
	c.settings.KeyReuseSeconds, err = parseInRange(value, minKeyReuseSeconds, maxKeyReuseSeconds)
	return err
}
