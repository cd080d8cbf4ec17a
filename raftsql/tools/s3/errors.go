package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/raft/raft/raftsql/internal/history"
)

const (
	noSuchKey     = "NoSuchKey"
	checkEndpoint = "check AWS_ENDPOINT_URL and AWS_REGION, and that the service is up"
)

func codeOf(err error) string {
	if refusal, is := errors.AsType[smithy.APIError](err); is {
		return refusal.ErrorCode()
	}
	return ""
}

// explain adds the place and a remedy. It does not wrap the cause: a missing file of credentials must not pass for a
// missing object.
func (s *store) explain(ctx context.Context, err error) error {
	place := "s3://" + s.bucket + "/" + s.prefix
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s: %w", place, ctx.Err())
	case err == history.ErrUnordered:
		return fmt.Errorf("%s: %w: keep only archive objects under this prefix. If the error persists, use an S3 service that"+
			" lists in order", place, err)
	case codeOf(err) == noSuchKey:
		return fmt.Errorf("%s: %w", place, fs.ErrNotExist)
	}
	call, is := errors.AsType[*smithy.OperationError](err)
	if !is {
		return fmt.Errorf("%s: %v", place, err)
	}
	cause := call.Err.Error()
	if refusal, is := errors.AsType[smithy.APIError](err); is {
		cause = strings.TrimRight(refusal.ErrorCode()+": "+refusal.ErrorMessage(), ":. ")
	} else if unsent, is := errors.AsType[*smithyhttp.RequestSendError](err); is {
		cause = cmp.Or(errors.Unwrap(unsent.Err), unsent.Err).Error() // without the long URL
	}
	return fmt.Errorf("%s: %s failed (%s): %s", place, call.OperationName, cause, remedy(err))
}

func remedy(err error) string {
	if strings.Contains(err.Error(), "get identity:") { // the SDK has no type for this
		return "there are no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
	}
	if _, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return "check AWS_ENDPOINT_URL, or set AWS_CA_BUNDLE to the file with the endpoint's CA certificate"
	}
	switch codeOf(err) {
	case "NoSuchBucket":
		return "create the bucket, or check its name and AWS_ENDPOINT_URL"
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "Unauthorized":
		return "check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL"
	case "ExpiredToken", "InvalidToken":
		return "renew the credentials, including AWS_SESSION_TOKEN"
	case "AccessDenied", "Forbidden":
		return "grant these credentials permission to list the bucket, and to get, put and delete its objects"
	case "PermanentRedirect", "AuthorizationHeaderMalformed", "IllegalLocationConstraintException", "InvalidRegionName":
		return "set AWS_REGION to the region of the bucket"
	case "RequestTimeTooSkewed", "ExpiredRequest":
		return "correct the local system clock"
	case "InvalidObjectState":
		return "restore the objects from cold storage"
	case "QuotaExceeded", "XMinioStorageFull":
		return "increase the bucket's quota or disk space"
	case "SlowDown", "TooManyRequests", "ServiceUnavailable", "InternalError":
		return "try again later"
	}
	return checkEndpoint
}
