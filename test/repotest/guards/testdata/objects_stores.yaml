- name: a proxy's 404 is taken for a missing object
  file: internal/feature/connector/s3/strict.go
  old: 'err = requireElement(response, "Error")'
  new: 'err = nil'
  package: internal/feature/connector/s3
  test: TestOnlyTheStoreCanSayThatAnObjectIsAbsent

- name: a web page is taken for an empty listing
  file: internal/feature/connector/s3/strict.go
  old: 'err = requireElement(response, "List")'
  new: 'err = nil'
  package: internal/feature/connector/s3
  test: TestOnlyTheStoreCanSayThatAnObjectIsAbsent

- name: a missing bucket is taken for a missing object
  file: internal/feature/connector/s3/store.go
  old: 'case response.Code == minio.NoSuchKey:'
  new: 'case response.StatusCode == http.StatusNotFound:'
  package: internal/feature/connector/s3
  test: TestOnlyTheStoreCanSayThatAnObjectIsAbsent

- name: a cancelled listing looks complete
  file: internal/feature/connector/s3/store.go
  old: 'return ctx.Err()'
  new: 'return nil'
  package: internal/feature/connector/s3
  test: TestAPrefixIsAStore

- name: a prefix includes the longer prefixes beside it
  file: internal/feature/connector/s3/store.go
  old: 'prefix += "/"'
  new: 'prefix += ""'
  package: internal/feature/connector/s3
  test: TestAPrefixIsAStore

- name: another range is accepted
  file: internal/feature/connector/s3/store.go
  old: ' || first != offset'
  new: ''
  package: internal/feature/connector/s3
  test: TestAWrongRangeIsAnErrorAndNotAShortObject

- name: a broken transfer looks like a short object
  file: internal/feature/connector/s3/store.go
  old: 'return n, io.ErrUnexpectedEOF'
  new: 'return n, io.EOF'
  package: internal/feature/connector/s3
  test: TestAWrongRangeIsAnErrorAndNotAShortObject

- name: an error quotes the access key
  file: internal/feature/connector/s3/explain.go
  old: 'b.mask(response.Message)'
  new: 'response.Message'
  package: internal/feature/connector/s3
  test: TestTheCheckNamesTheRemedyOfEachOperation

- name: an unfinished upload is listed
  file: internal/storage/objectstore/dirstore/dirstore.go
  old: ' || path.Dir(name) == uploads'
  new: ''
  package: internal/storage/objectstore/dirstore
  test: TestAnUnfinishedUploadIsHiddenAndRemovedLater
