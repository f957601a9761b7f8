# The two steps of a login.
swagger: "2.0"

paths:
  /openid/{provider}/login:
    get:
      operationId: get_openid_login
      tags: [Openid_login]
      parameters:
        - in: query
          name: callback
          type: string
          required: true
          format: url
          minLength: 1
          maxLength: 2048
        - {in: query, name: scope, type: string, required: true}
        - {in: query, name: prompt, type: string, required: false, pattern: none}
      responses:
        "307": {description: Successful redirection., headers: {Location: {type: string}}}
        "400": {description: The request is invalid.}

  /openid/{provider}/token:
    get:
      operationId: get_openid_token
      tags: [Openid_token]
      parameters:
        - {in: query, name: code, type: string, required: false}
        - {in: query, name: state, type: string, required: true}
        - {in: query, name: error, type: string, required: false}
        - {in: query, name: error_description, type: string, required: false}
      responses:
        default: {description: UNDOCUMENTED RESPONSE}
