package protocol

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"quinto/fsm"
)

// Requests and answers travel between nodes in this form. A node skips fields that it does not
// know, so that the nodes of a cluster can run different releases.

const (
	reqFieldID      protowire.Number = 1
	reqFieldMethod  protowire.Number = 2
	reqFieldPath    protowire.Number = 3
	reqFieldQuery   protowire.Number = 4
	reqFieldHeader  protowire.Number = 5
	reqFieldBody    protowire.Number = 6
	reqFieldScheme  protowire.Number = 7
	reqFieldHost    protowire.Number = 8
	reqFieldPrefix  protowire.Number = 9
	reqFieldClient  protowire.Number = 10
	reqFieldHop     protowire.Number = 11
	reqFieldRetries protowire.Number = 12
	reqFieldUpload  protowire.Number = 13
	reqFieldTerm    protowire.Number = 14

	respFieldStatus   protowire.Number = 1
	respFieldHeader   protowire.Number = 2
	respFieldBody     protowire.Number = 3
	respFieldOutcome  protowire.Number = 4
	respFieldUserID   protowire.Number = 5
	respFieldPartUser protowire.Number = 6

	pairFieldName  protowire.Number = 1
	pairFieldValue protowire.Number = 2
)

// AppendHeaderField appends a header line as a field, also if it is empty.
func AppendHeaderField(b []byte, num protowire.Number, f HeaderField) []byte {
	return fsm.AppendNested(b, num, func(b []byte) []byte {
		return AppendString(AppendString(b, pairFieldName, f.Name), pairFieldValue, f.Value)
	})
}

// DecodeHeaderField reads what AppendHeaderField wrote.
func DecodeHeaderField(b []byte) (f HeaderField, err error) {
	err = fsm.EachField(b, func(num protowire.Number, data []byte, _ uint64) error {
		switch num {
		case pairFieldName:
			f.Name = string(data)
		case pairFieldValue:
			f.Value = string(data)
		}
		return nil
	})
	return f, err
}

// EncodeRequest encodes a request for the leader.
func EncodeRequest(r *Request) []byte {
	b := append(make([]byte, 0, len(r.Body)+len(r.Path)+len(r.Query)+512), EncodingFormat)
	b = AppendBytes(b, reqFieldID, r.ID)
	b = AppendString(b, reqFieldMethod, r.Method)
	b = AppendString(b, reqFieldPath, r.Path)
	b = AppendString(b, reqFieldQuery, r.Query)
	for _, name := range slices.Sorted(maps.Keys(r.Header)) {
		b = AppendHeaderField(b, reqFieldHeader, HeaderField{name, r.Header[name]})
	}
	b = AppendBytes(b, reqFieldBody, r.Body)
	b = AppendString(b, reqFieldScheme, r.Scheme)
	b = AppendString(b, reqFieldHost, r.Host)
	b = AppendString(b, reqFieldPrefix, r.Prefix)
	b = AppendString(b, reqFieldClient, r.Client)
	b = AppendUint(b, reqFieldHop, uint64(r.Hop))
	b = AppendUint(b, reqFieldRetries, uint64(r.Retries))
	if r.Upload != nil {
		b = appendGiven(b, reqFieldUpload, r.Upload.Encode())
	}
	return AppendUint(b, reqFieldTerm, r.Term)
}

// DecodeRequest reads what EncodeRequest wrote. Only the body shares memory with b. It returns
// fsm.ErrCorrupt or fsm.ErrUnknownType.
func DecodeRequest(b []byte) (*Request, error) {
	b, err := OpenEncoding("request", b)
	if err != nil {
		return nil, err
	}
	r := &Request{Header: Header{}}
	text := map[protowire.Number]*string{
		reqFieldMethod: &r.Method, reqFieldPath: &r.Path, reqFieldQuery: &r.Query, reqFieldScheme: &r.Scheme,
		reqFieldHost: &r.Host, reqFieldPrefix: &r.Prefix, reqFieldClient: &r.Client,
	}
	return r, fsm.EachField(b, func(num protowire.Number, data []byte, n uint64) error {
		switch num {
		case reqFieldID:
			if len(data) > fsm.MaxRequestIDBytes {
				return fmt.Errorf("%w: request id of %d bytes", fsm.ErrCorrupt, len(data))
			}
			r.ID = append([]byte(nil), data...)
		case reqFieldHeader:
			f, err := DecodeHeaderField(data)
			if err != nil {
				return err
			}
			r.Header[f.Name] = f.Value
		case reqFieldBody:
			r.Body = data
		case reqFieldHop:
			r.Hop = uint8(min(n, 255))
		case reqFieldRetries:
			r.Retries = uint32(min(n, math.MaxUint32))
		case reqFieldTerm:
			r.Term = n
		case reqFieldUpload:
			r.Upload = new(Upload)
			return r.Upload.decode(data)
		default:
			if s := text[num]; s != nil {
				*s = string(data)
			}
		}
		return nil
	})
}

// EncodeResponse encodes an answer for the node that forwarded the request.
func EncodeResponse(r *Response) []byte {
	b := append(make([]byte, 0, len(r.Body)+256), EncodingFormat)
	b = AppendUint(b, respFieldStatus, uint64(r.Status))
	for _, f := range r.Header {
		b = AppendHeaderField(b, respFieldHeader, f)
	}
	b = AppendBytes(b, respFieldBody, r.Body)
	for _, user := range r.PartUsers {
		b = protowire.AppendString(protowire.AppendTag(b, respFieldPartUser, protowire.BytesType), user)
	}
	return AppendString(AppendUint(b, respFieldOutcome, uint64(r.Outcome)), respFieldUserID, r.UserID)
}

// DecodeResponse reads what EncodeResponse wrote. The body shares memory with b. It returns
// fsm.ErrCorrupt or fsm.ErrUnknownType.
func DecodeResponse(b []byte) (*Response, error) {
	b, err := OpenEncoding("answer", b)
	if err != nil {
		return nil, err
	}
	r := &Response{}
	return r, fsm.EachField(b, func(num protowire.Number, data []byte, n uint64) error {
		switch num {
		case respFieldStatus:
			r.Status = int(min(n, 999))
		case respFieldHeader:
			f, err := DecodeHeaderField(data)
			if err != nil {
				return err
			}
			r.Header = append(r.Header, f)
		case respFieldBody:
			r.Body = data
		case respFieldOutcome:
			r.Outcome = Outcome(min(n, uint64(Unknown)))
		case respFieldUserID:
			r.UserID = string(data)
		case respFieldPartUser:
			r.PartUsers = append(r.PartUsers, string(data))
		}
		return nil
	})
}
