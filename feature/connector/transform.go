package connector

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"go.uber.org/zap"
	"go.yaml.in/yaml/v3"
)

// The values of a transform's onError.
const (
	OnErrorFail = "fail"
	OnErrorSkip = "skip"
	OnErrorDead = "dead"
)

const (
	defaultTransformTimeoutMs, maxTransformTimeoutMs = 100, 5000
	defaultTransformDepth, maxTransformDepth         = 100, 10_000
	// maxTransformOutput is the size limit of a message.
	maxTransformOutput = 16 << 20
	maxExpressionBytes = 64 << 10
)

// ErrEngineUnavailable marks an error that says nothing about the message, which must be tried again.
var ErrEngineUnavailable = errors.New("the transform engine is unavailable")

// expressionVariable matches upper-case names only, because ${a:-b} is valid JSONata.
var expressionVariable = regexp.MustCompile(`\$\{[A-Z_][A-Z0-9_]*(:-[^}]*)?\}`)

// Transform replaces a message's payload by the result of a JSONata expression.
type Transform struct {
	// Expression is the JSONata text.
	Expression Expression `yaml:"expression" need:"*"`
	// TimeoutMs bounds the processor time of one evaluation. Zero means 100.
	TimeoutMs int `yaml:"timeoutMs"`
	// MaxDepth bounds the nesting of an evaluation. Zero means 100.
	MaxDepth int `yaml:"maxDepth"`
	// MaxOutputBytes bounds the result. Zero means 16 MiB.
	MaxOutputBytes ByteSize `yaml:"maxOutputBytes"`
	// OnError says what becomes of a message for which the expression fails. Empty means fail.
	OnError string `yaml:"onError" enum:"fail skip dead"`

	program  Program
	failures atomic.Int64
	// warned is when a skipped failure was last logged, in Unix seconds.
	warned atomic.Int64
}

// Expression is JSONata text. Only environment variables with upper-case names are expanded in it.
type Expression string

// Limits bound one evaluation.
type Limits struct {
	// Time is processor time.
	Time time.Duration
	// Depth is the nesting of subexpressions and function calls.
	Depth int
	// OutputBytes is the size of the result as JSON.
	OutputBytes int
}

// Compiler checks an expression. Its error names the position.
type Compiler func(expression string, limits Limits) (Program, error)

// Program evaluates an expression on a JSON value, with the members of a JSON object as variables, and returns JSON.
// It is safe for concurrent use. Errors that are not the message's fault wrap ErrEngineUnavailable.
type Program func(ctx context.Context, input, variables []byte) ([]byte, error)

// Variables are what an expression knows besides the payload. Empty ones are undefined.
type Variables struct {
	MessageID      string            `json:"messageId,omitempty"`
	Topic          string            `json:"topic,omitempty"`
	Attempt        int               `json:"attempt,omitempty"`
	Timestamp      time.Time         `json:"timestamp,omitzero"`
	Source         string            `json:"source,omitempty"`
	IdempotencyKey string            `json:"idempotencyKey,omitempty"`
	EventType      string            `json:"eventType,omitempty"`
	Headers        map[string]string `json:"headers"`
}

// Transformed is the outcome of a transform.
type Transformed struct {
	// Body is the result, or the input if there is no transform or it has failed.
	Body []byte
	// Changed says that Body is the result.
	Changed bool
	// Failure says why the expression has failed.
	Failure error
	// Refused says that the message must not be passed on: there is a failure, and onError is not skip.
	Refused bool
}

// Apply transforms a payload. A nil Transform returns it unchanged. The error wraps ErrEngineUnavailable, also when
// the context has ended. What the message itself causes is in Failure.
func (t *Transform) Apply(ctx context.Context, payload []byte, variables Variables) (Transformed, error) {
	if t == nil {
		return Transformed{Body: payload}, nil
	}

	result, err := t.evaluate(ctx, payload, variables)
	if errors.Is(err, ErrEngineUnavailable) {
		return Transformed{}, err
	}
	if err != nil {
		t.failures.Add(1)
		failure := fmt.Errorf("the transform failed: %w", err)
		return Transformed{Body: payload, Failure: failure, Refused: t.Choice() != OnErrorSkip}, nil
	}
	return Transformed{Body: result, Changed: true}, nil
}

// Choice returns onError, or its default.
func (t *Transform) Choice() string { return cmp.Or(t.OnError, OnErrorFail) }

// Failures counts the evaluations that have failed.
func (t *Transform) Failures() int64 { return t.failures.Load() }

// WarnIfSkipped logs a failure that onError: skip would otherwise hide, at most once a minute. describe returns the
// text to log.
func (t *Transform) WarnIfSkipped(
	logger *zap.Logger, kind, name string, outcome Transformed, describe func(error) string,
) {
	if outcome.Failure == nil || outcome.Refused {
		return
	}

	last, now := t.warned.Load(), time.Now().Unix()
	if now-last >= 60 && t.warned.CompareAndSwap(last, now) {
		logger.Warn("transform skipped",
			zap.String("code", "WG0838"), zap.String(kind, name), zap.String("error", describe(outcome.Failure)))
	}
}

// TransformFailures counts a connector's failed evaluations by their onError. kind is outbox, source or destination.
func (f *File) TransformFailures(kind, name string) map[string]int64 {
	var transforms []*Transform
	switch {
	case kind == "source" && f.Sources[name] != nil:
		transforms = append(transforms, f.Sources[name].Transform)
	case kind == "destination" && f.Destinations[name] != nil:
		transforms = append(transforms, f.Destinations[name].Transform)
	case kind == "outbox" && f.Outboxes[name] != nil:
		for _, route := range f.Outboxes[name].Routes {
			transforms = append(transforms, route.Transform)
		}
	}

	failures := map[string]int64{}
	for _, t := range transforms {
		if t != nil {
			failures[t.Choice()] += t.Failures()
		}
	}
	return failures
}

func (t *Transform) evaluate(ctx context.Context, payload []byte, variables Variables) ([]byte, error) {
	if !json.Valid(payload) || !utf8.Valid(payload) {
		return nil, errors.New("the payload is not JSON")
	}

	variables.Headers = visibleHeaders(variables.Headers)
	variables.Timestamp = variables.Timestamp.UTC().Truncate(time.Millisecond)
	encoded, err := json.Marshal(variables)
	if err != nil {
		return nil, err
	}
	return t.program(ctx, payload, encoded)
}

// visibleHeaders returns the headers without credentials, with names in lower case.
func visibleHeaders(headers map[string]string) map[string]string {
	visible := map[string]string{}
	for name, value := range headers {
		lower := strings.ToLower(name)
		_, taken := headers[lower]
		isCredential := IsCredential(name) || strings.Contains(lower, "hmac")
		if !isCredential && (name == lower || !taken) {
			visible[lower] = value
		}
	}
	return visible
}

func (*Transform) expand(value *yaml.Node) *yaml.Node {
	key := &yaml.Node{Kind: yaml.ScalarNode, Value: "expression", Line: value.Line, Column: value.Column}
	return &yaml.Node{Kind: yaml.MappingNode, Line: value.Line, Column: value.Column, Content: []*yaml.Node{key, value}}
}

// Option changes how a file is loaded.
type Option func(*decoder)

// WithCompiler provides the JSONata engine. Without it, a transform is an error.
func WithCompiler(compile Compiler) Option {
	return func(d *decoder) { d.compile = compile }
}

func (d *decoder) readExpression(path, text string, into *Expression) error {
	var errs []error
	text = expressionVariable.ReplaceAllStringFunc(text, func(match string) string {
		value, err := d.expandVariables(match)
		errs = append(errs, err)
		return value
	})
	if err := cmp.Or(errs...); err != nil {
		return err
	}

	d.record(path, text)
	*into = Expression(text)
	return nil
}

// checkTransforms compiles the file's expressions.
func (d *decoder) checkTransforms(f *File) {
	for name, outbox := range f.Outboxes {
		for i, route := range outbox.Routes {
			d.checkTransform(fmt.Sprintf("outboxes.%s.routes[%d].transform", name, i), route.Transform)
		}
	}
	for name, source := range f.Sources {
		d.checkTransform("sources."+name+".transform", source.Transform)
	}
	for name, destination := range f.Destinations {
		d.checkTransform("destinations."+name+".transform", destination.Transform)
	}
}

func (d *decoder) checkTransform(path string, t *Transform) {
	if t == nil || t.Expression == "" {
		return
	}

	d.require(t.TimeoutMs <= maxTransformTimeoutMs, path+".timeoutMs", "must be at most 5000")
	d.require(t.MaxDepth <= maxTransformDepth, path+".maxDepth", "must be at most 10000")
	d.require(t.MaxOutputBytes <= maxTransformOutput, path+".maxOutputBytes", "must be at most 16MiB")
	if len(t.Expression) > maxExpressionBytes {
		d.fail(path+".expression", "must be at most 64 KiB")
		return
	}
	if d.compile == nil {
		d.fail(path, "this program has no JSONata engine; use the waggle command")
		return
	}

	var err error
	t.program, err = d.compile(string(t.Expression), Limits{
		Time:        time.Duration(cmp.Or(t.TimeoutMs, defaultTransformTimeoutMs)) * time.Millisecond,
		Depth:       cmp.Or(t.MaxDepth, defaultTransformDepth),
		OutputBytes: int(cmp.Or(t.MaxOutputBytes, maxTransformOutput)),
	})
	if err != nil {
		d.fail(path+".expression", "%v", err)
	}
}
