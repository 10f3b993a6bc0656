package connector

import (
	"encoding/base32"
	"encoding/binary"
	"regexp"
	"strings"
)

// The parts of a NATS credentials file each fill a line. This package does not use the NATS libraries to find them,
// because applications that embed a broker link it.
var (
	userJWTLine  = regexp.MustCompile(`(?m)^[ \t]*(eyJ[\w=-]+\.[\w=-]+\.[\w=-]+)\s*$`)
	userSeedLine = regexp.MustCompile(`(?m)^[ \t]*(SU[A-Z2-7]{56})\s*$`)
)

// NATSKey returns the user's JWT and seed from credentialsFile, or only the seed from nkeySeed. Both are empty if
// neither key is set.
func (c *Connection) NATSKey() (jwt, seed string) {
	if c.NKeySeed != "" {
		return "", findSeed(string(c.NKeySeed))
	}

	content := string(c.CredentialsFile.Content)
	return findLine(userJWTLine, content), findSeed(content)
}

func (d *decoder) checkNATSLogin(path string, c *Connection) {
	hasFile, hasSeed := c.CredentialsFile.Path != "", c.NKeySeed != ""
	if !hasFile && !hasSeed {
		return
	}

	jwt, seed := c.NATSKey()
	d.secrets = append(d.secrets, jwt, seed)

	switch {
	case hasFile && hasSeed:
		d.fail(path+".nkeySeed", "cannot be combined with credentialsFile, which holds a seed")
	case hasSeed && seed == "":
		d.fail(path+".nkeySeed", "must be an intact user seed: 58 characters that begin with SU")
	case hasFile && jwt == "":
		d.fail(path+".credentialsFile", "holds no user JWT; use a file from nsc generate creds, or nkeySeed for a seed")
	case hasFile && seed == "":
		d.fail(path+".credentialsFile", "holds no intact user seed; use a file from nsc generate creds")
	}
}

func findLine(pattern *regexp.Regexp, text string) string {
	match := pattern.FindStringSubmatch(text)
	if match == nil {
		return ""
	}
	return strings.TrimSpace(match[1])
}

// findSeed returns an empty string if the text has no user seed, or one with a wrong checksum.
func findSeed(text string) string {
	seed := findLine(userSeedLine, text)
	raw, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(seed)
	if seed == "" || err != nil {
		return ""
	}

	body, checksum := raw[:len(raw)-2], raw[len(raw)-2:]
	if crc16(body) != binary.LittleEndian.Uint16(checksum) {
		return ""
	}
	return seed
}

// crc16 is CRC-16/XMODEM.
func crc16(data []byte) uint16 {
	var crc uint16
	for _, b := range data {
		crc ^= uint16(b) << 8
		for range 8 {
			carry := crc&0x8000 != 0
			crc <<= 1
			if carry {
				crc ^= 0x1021
			}
		}
	}
	return crc
}
