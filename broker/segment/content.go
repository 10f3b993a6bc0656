package segment

// Content returns the metadata and payload of the i-th record. Unlike Record, it allocates nothing.
func (s Segment) Content(i int) (Metadata, []byte) {
	head, content, _, err := splitRecord(s.plain[s.starts[i]:])
	var metadata Metadata
	if err == nil && head[0]&flagMetadata != 0 {
		metadata, content, err = takeField(content)
	}
	if err != nil {
		// Decode and Builder check every record before they hand out a Segment.
		panic(err)
	}
	return metadata, content
}

// SizeFrom returns the stored size of the records from the i-th on, before compression.
func (s Segment) SizeFrom(i int) int { return len(s.plain) - int(s.starts[i]) }

// AppendRawHeaders appends what RawHeaders yields. It allocates nothing if headers has room.
func (m Metadata) AppendRawHeaders(headers []Header) []Header {
	list, _, exact := m.find(tagWireHeaders)
	if !exact {
		for name, value := range m.Headers() {
			headers = append(headers, Header{Name: name, Value: value})
		}
		return headers
	}

	for len(list) > 0 {
		header, rest, ok := takeHeader(list)
		if !ok {
			break
		}
		headers = append(headers, header)
		list = rest
	}
	return headers
}
