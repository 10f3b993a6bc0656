package jsonata

import (
	"crypto/rand"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/dop251/goja"

	"waggle/feature/connector"
)

var (
	//go:embed reference/jsonata.min.js
	referenceSource string
	//go:embed adapter.js
	adapterSource string
)

// synchronous removes the library's promises, which take most of its time on goja. They serve only for functions that
// do I/O, and expressions have none. Promises would also make the members of an object or array count as depth.
var synchronous = strings.NewReplacer(
	"async function", "function",
	"async(", "(",
	"await Promise.all(", "(",
	"await ", "",
)

// debuggerHook matches the library's search for a debugger, which it repeats twice for each subexpression.
var debuggerHook = regexp.MustCompile(`\b\w+\.lookup\(Symbol\.for\("jsonata\.__evaluate_(entry|exit)"\)\)`)

// librarySource returns the reference implementation without what is slow and unused.
func librarySource() string {
	return debuggerHook.ReplaceAllString(synchronous.Replace(referenceSource), "undefined")
}

// scripts are compiled once for all interpreters of a worker.
type scripts struct{ reference, adapter *goja.Program }

func compileScripts() (*scripts, error) {
	reference, err := goja.Compile("jsonata.min.js", librarySource(), false)
	if err != nil {
		return nil, err
	}

	adapter, err := goja.Compile("adapter.js", adapterSource, true)
	if err != nil {
		return nil, err
	}
	return &scripts{reference: reference, adapter: adapter}, nil
}

// interpreter is a JavaScript runtime that holds one expression.
type interpreter struct {
	limits connector.Limits
	// adapter has the functions that adapter.js returns.
	adapter struct {
		Compile  func(expression string, depth int) (failure string, err error)
		Load     func(input, variables string) (failure string, err error)
		Evaluate func() (string, error)
	}
}

func (s *scripts) newInterpreter(expression string, limits connector.Limits) (*interpreter, error) {
	vm := goja.New()
	if err := vm.Set("host", hostFunctions()); err != nil {
		return nil, err
	}
	if _, err := vm.RunProgram(s.reference); err != nil {
		return nil, err
	}
	exports, err := vm.RunProgram(s.adapter)
	if err != nil {
		return nil, err
	}

	created := &interpreter{limits: limits}
	if err := vm.ExportTo(exports, &created.adapter); err != nil {
		return nil, err
	}
	return created, asError(created.adapter.Compile(expression, limits.Depth))
}

// hostFunctions returns all that JavaScript can reach outside its runtime.
func hostFunctions() map[string]any {
	marker := rand.Text() // no payload can hold it
	return map[string]any{
		"marker":       marker,
		"quoteLarge":   func(text string) (string, error) { return quoteLarge(text, marker) },
		"unquoteLarge": func(text string) (string, error) { return unquoteLarge(text, marker) },
		"btoa":         encodeBase64,
		"atob":         decodeBase64,
	}
}

// load parses the payload and the variables of the next evaluation.
func (i *interpreter) load(input, variables []byte) error {
	return asError(i.adapter.Load(string(input), string(variables)))
}

func (i *interpreter) evaluate() ([]byte, error) {
	text, err := i.adapter.Evaluate()
	if thrown, ok := errors.AsType[*goja.Exception](err); ok {
		return nil, errors.New(thrown.Value().String())
	}
	if err != nil {
		return nil, err
	}

	if len(text) > i.limits.OutputBytes {
		return nil, fmt.Errorf("the result of %d bytes exceeds maxOutputBytes (%d)", len(text), i.limits.OutputBytes)
	}
	return []byte(text), nil
}

func asError(failure string, err error) error {
	if err == nil && failure != "" {
		return errors.New(failure)
	}
	return err
}

// encodeBase64 encodes UTF-8. The library's own encoding would drop the high bits of most characters.
func encodeBase64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// decodeBase64 also accepts the alphabet for URLs, and missing padding.
func decodeBase64(text string) (string, error) {
	standard := strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(text, "="))
	decoded, err := base64.RawStdEncoding.DecodeString(standard)
	if err != nil || !utf8.Valid(decoded) {
		return "", errors.New("the argument of $base64decode is not UTF-8 text in base64")
	}
	return string(decoded), nil
}
