nova_room(identity
  SOURCES binding.c credential.c der.c keyfile.c odyn.c odyn_answer.c odyn_conn.c
          odyn_http.c odyn_json.c odyn_known.c odyn_lease.c odyn_line.c odyn_local.c odyn_nonces.c
          odyn_queue.c odyn_remote.c odyn_request.c odyn_url.c signer.c tee.c tee_verify.c
  ROOMS base crypto
  LIBRARIES gen_nanopb Curl::Curl Llhttp::Llhttp MbedTLS::mbedx509
            Threads::Threads Uv::Uv)
