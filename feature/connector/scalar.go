package connector

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"waggle/internal/lib/textfile"
	"waggle/internal/lib/yamlfile"
)

// minFraction is the smallest number that a key with fractions takes. As a rate per second, it is one in 11 days.
const minFraction = 0.000001

var scalarKinds = []reflect.Kind{reflect.String, reflect.Int, reflect.Float64, reflect.Bool}

// scalar decodes a single value.
func (d *decoder) scalar(path string, node *yaml.Node, into any) error {
	if node.Kind == yaml.MappingNode && node.Style == yaml.FlowStyle {
		return errors.New("must be a single value; quote a value that begins with {")
	}
	if node.Tag == "!!null" {
		return errors.New("is empty, but must be a single value")
	}
	if node.Kind != yaml.ScalarNode {
		return errors.New("must be a single value")
	}

	if expression, ok := into.(*Expression); ok {
		return d.readExpression(path, node.Value, expression)
	}

	text, err := d.expandVariables(node.Value)
	if err != nil {
		return err
	}
	d.record(path, text)

	switch into := into.(type) {
	case encoding.TextUnmarshaler:
		err = into.UnmarshalText([]byte(text))
	case *int:
		*into, err = parseInteger(text)
	case *float64:
		*into, err = parseFraction(text)
	case *bool:
		*into, err = parseBool(text)
	case *string:
		*into = text
	case *Secret:
		*into, err = d.readSecret(path, text)
	case *Attachment:
		*into, err = d.readAttachment(path, text)
	}
	return err
}

func (d *decoder) expandVariables(text string) (expanded string, err error) {
	expanded = yamlfile.Variable.ReplaceAllStringFunc(text, func(match string) string {
		parts := yamlfile.Variable.FindStringSubmatch(match)
		if d.getenv(parts[1]) == "" && parts[2] == "" {
			err = fmt.Errorf("the variable %s is not set", parts[1])
		}
		return cmp.Or(d.getenv(parts[1]), strings.TrimPrefix(parts[2], ":-"))
	})
	return expanded, err
}

func parseInteger(text string) (int, error) {
	number, err := strconv.Atoi(text)
	if err != nil || number < 1 || number > maxNumber {
		return number, fmt.Errorf("must be an integer from 1 to %d", maxNumber)
	}
	return number, nil
}

func parseFraction(text string) (float64, error) {
	number, err := strconv.ParseFloat(text, 64)
	inRange := number >= minFraction && number <= maxNumber // false for NaN
	if err != nil || !inRange {
		return 0, fmt.Errorf("must be a number from %f to %d", minFraction, maxNumber)
	}
	return number, nil
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, errors.New("must be true or false")
}

func (d *decoder) readSecret(path, text string) (Secret, error) {
	if name, found := strings.CutPrefix(text, "file:"); found {
		content, err := textfile.ReadFile(name)
		if err != nil {
			return "", err
		}
		text = strings.TrimSpace(string(content))
		d.record(path, text)
	}

	d.secrets = append(d.secrets, text)
	return Secret(text), nil
}

// readAttachment also accepts the file: prefix of secrets.
func (d *decoder) readAttachment(path, text string) (Attachment, error) {
	if strings.Contains(text, "\n") || strings.Contains(text, "-----") { // the error would show a pasted key
		return Attachment{}, errors.New("must be the path of a file, not its content")
	}

	name := strings.TrimPrefix(text, "file:")
	content, err := textfile.ReadFile(name)
	if err != nil {
		return Attachment{}, err
	}

	d.record(path, string(content))
	return Attachment{Path: name, Content: Secret(content)}, nil
}
