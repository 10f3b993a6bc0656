package taskinfo

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// TagsHeader holds a job's tags as a JSON object of strings.
	TagsHeader = "waggle-tags"
	// MaxTags limits the tags of a job.
	MaxTags = 16
	// MaxTagBytes limits the value of its TagsHeader.
	MaxTagBytes = 1024
)

var (
	errTagsForm = errors.New(`tags must be a JSON object of strings with distinct names, such as {"order":"1234"}`)
	// tagEscaper is all the escaping that JSON needs for text without control characters.
	tagEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
)

// CheckTag refuses an invalid name or value. The error begins with "tag".
func CheckTag(name, value string) error {
	switch {
	case len(name)+len(value) > MaxTagBytes:
		return fmt.Errorf("tag %.40q is too long: all tags must fit in %d bytes", name, MaxTagBytes)
	case name == "" || strings.Contains(name, "=") || !isTagText(name):
		return fmt.Errorf(`tag name %.40q must be non-empty UTF-8 text, without "=" or control characters`, name)
	case !isTagText(value):
		return fmt.Errorf("tag %.40q must have a value of UTF-8 text without control characters", name)
	}
	return nil
}

// TrimTag removes the spaces around a name or a value. Searches ignore them, because a reader cannot see them.
func TrimTag(text string) string { return strings.Trim(text, " ") }

// HasTag reports whether a search for a name and a value finds one of the tags.
func HasTag(tags map[string]string, name, value string) bool {
	for ownName, ownValue := range tags {
		if TrimTag(ownName) == TrimTag(name) && TrimTag(ownValue) == TrimTag(value) {
			return true
		}
	}
	return false
}

func isTagText(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

// EncodeTags returns the value of TagsHeader: compact JSON with sorted names. It is empty if there are no tags.
func EncodeTags(tags map[string]string) (string, error) {
	if len(tags) == 0 {
		return "", nil
	}
	if err := checkTagCount(len(tags)); err != nil {
		return "", err
	}

	members := make([]string, 0, len(tags))
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		if err := CheckTag(name, tags[name]); err != nil {
			return "", err
		}
		members = append(members, `"`+tagEscaper.Replace(name)+`":"`+tagEscaper.Replace(tags[name])+`"`)
	}

	header := "{" + strings.Join(members, ",") + "}"
	if err := checkTagBytes(len(header)); err != nil {
		return "", err
	}
	return header, nil
}

// ParseTags reads the value of TagsHeader. It accepts any order, spacing and escapes. An empty value has no tags. The
// map is nil only with an error.
func ParseTags(header string) (map[string]string, error) {
	if header == "" {
		return map[string]string{}, nil
	}
	if err := checkTagBytes(len(header)); err != nil {
		return nil, err
	}

	var members map[string]*string // a pointer tells null from an empty string
	if err := json.Unmarshal([]byte(header), &members); err != nil || members == nil {
		return nil, errTagsForm
	}
	if err := checkTagCount(len(members)); err != nil {
		return nil, err
	}

	tags := make(map[string]string, len(members))
	for name, value := range members {
		if value == nil {
			return nil, errTagsForm
		}
		if err := CheckTag(name, *value); err != nil {
			return nil, err
		}
		tags[name] = *value
	}
	return tags, nil
}

func checkTagCount(count int) error {
	if count > MaxTags {
		return fmt.Errorf("tags are limited to %d, and there are %d", MaxTags, count)
	}
	return nil
}

func checkTagBytes(size int) error {
	if size > MaxTagBytes {
		return fmt.Errorf("tags are limited to %d bytes of JSON, and these have %d", MaxTagBytes, size)
	}
	return nil
}
