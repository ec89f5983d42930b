nova_module(cluster
  SOURCES methods.c admitted.c answer.c answer_digest.c answer_pull.c answer_share.c answer_vote.c ask.c attestation.c
    cluster.c fetch.c generations.c key_claim.c liveness.c members.c message.c message_vote.c
    message_voter_set.c page.c pull.c record.c secret_text.c share.c shelf.c vote.c
  MODULES feature_approval feature_attestation dispatch odyn bootstrap)
