/* Renewal on an open connection, the chain of authorities, and a file that processes share. */
#include <sys/socket.h>

#include "auth_fixture.h"
#include "common/auth/auth_int.h"

static struct auth *master;
static Gfs__CaAuthority authority;
static char detail[AUTH_DETAIL_BYTES];

static void release(Gfs__CaAuthority *one)
{
    free(one->certificate.data);
    free(one->endorsement.data);
    free(one->encrypted_key.data);
}

static int begin(void **state)
{
    ProtobufCBinaryData key;
    authority_begin();
    master = load(issue(AUTH_ROLE_MASTER, "node", ""));
    assert_int_equal(auth_ca_read(authority_dir, &authority.certificate, &key, detail), GFS_OK);
    assert_int_equal(auth_ca_import(master, authority.certificate, key, &authority.encrypted_key,
                                    detail),
                     GFS_OK);
    free(key.data);
    return 0;
}

static int end(void **state)
{
    release(&authority);
    auth_free(master);
    authority_end();
    return 0;
}

static struct auth_file *open_file(const char *path)
{
    struct auth_file *file = NULL;
    assert_int_equal(auth_file_open(path, &file, detail), GFS_OK);
    return file;
}

static ProtobufCBinaryData certify(struct auth_file *file, const char *name,
                                   const Gfs__CaAuthority *by)
{
    struct auth_issued issued = {.serial = "1", .until_s = time(NULL) + DAY_S};
    Gfs__CaProof proof;
    snprintf(issued.subject.name, sizeof(issued.subject.name), "%s", name);
    assert_true(auth_file_prove(file, master, &proof));
    return auth_ca_sign(master, by, &issued, &proof);
}

static bool accepts(struct auth_tls *tls, ProtobufCBinaryData take_certificate)
{
    auth_tls_take_update(tls, 0, take_certificate);
    free(take_certificate.data);
    return auth_tls_still_counts(tls, detail);
}

static void an_update_needs_the_same_key_and_subject_and_a_trusted_signer(void **state)
{
    struct auth *ann = load(issue(AUTH_ROLE_USER, "ann", ""));
    struct auth_file *own = open_file(auth_path(ann));
    struct auth_file *other = open_file(issue(AUTH_ROLE_USER, "bob", ""));
    struct auth_tls *tls[2];
    Gfs__CaAuthority untrusted;
    bool done[2] = {false, false};
    size_t count = 0;
    int ends[2];
    assert_true(auth_ca_make_successor(master, &authority, &untrusted));
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    assert_int_equal(auth_tls_new(ann, ends[0], true, &tls[0]), GFS_OK);
    assert_int_equal(auth_tls_new(master, ends[1], false, &tls[1]), GFS_OK);
    for (int side = 0; !done[1]; side = !side) {
        assert_int_equal(auth_tls_shake(tls[side], &done[side], detail), GFS_OK);
    }
    assert_true(accepts(tls[1], certify(own, "ann", &untrusted))); /* the first one still holds */
    assert_int_equal(auth_revoke(authority_dir, "ann", &count, detail), GFS_OK);
    assert_int_equal(auth_reload(master, detail), GFS_OK);
    assert_false(accepts(tls[1], certify(own, "ann", &untrusted)));
    assert_false(accepts(tls[1], certify(other, "ann", &authority)));
    assert_false(accepts(tls[1], certify(own, "bob", &authority)));
    assert_true(accepts(tls[1], certify(own, "ann", &authority)));
    for (int side = 0; side < 2; side++) {
        auth_tls_free(tls[side]);
        close(ends[side]);
    }
    release(&untrusted);
    auth_file_free(own);
    auth_file_free(other);
    auth_free(ann);
}

static void a_peer_that_lags_does_not_hide_a_newer_version(void **state)
{
    struct auth *dan = load(issue(AUTH_ROLE_USER, "dan", ""));
    struct auth_tls *tls = NULL;
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(auth_tls_new(dan, fd, true, &tls), GFS_OK);
    auth_tls_take_update(tls, 3, (ProtobufCBinaryData){0});
    auth_tls_take_update(tls, 2, (ProtobufCBinaryData){0});
    assert_int_equal(auth_hints(dan)->version, 3);
    auth_tls_take_update(tls, 4, (ProtobufCBinaryData){0});
    assert_int_equal(auth_hints(dan)->version, 4);
    auth_tls_free(tls);
    close(fd);
    auth_free(dan);
}

static void a_pause_ends_when_the_clock_is_set_back(void **state)
{
    struct auth *eve = load(issue(AUTH_ROLE_USER, "eve", ""));
    struct auth_loaded *loaded = auth_get_loaded(eve);
    loaded->schedule.version = 1;
    auth_loaded_unref(loaded);
    auth_hints(eve)->retries_from_s = time(NULL) + AUTH_REFUSAL_PAUSE_S;
    assert_false(auth_note_refusal(eve));
    auth_hints(eve)->retries_from_s = time(NULL) + DAY_S;
    assert_true(auth_note_refusal(eve));
    auth_free(eve);
}

static void each_authority_must_endorse_the_next(void **state)
{
    Gfs__CaAuthority second, third, *list[] = {&authority, &second, &third};
    Gfs__CaChain chain = {.authorities = list, .n_authorities = 3};
    struct auth_file *file = open_file(auth_path(master));
    size_t first = 9;
    assert_true(auth_ca_make_successor(master, &authority, &second));
    assert_true(auth_ca_make_successor(master, &second, &third));
    assert_true(auth_file_find(file, &chain, &first));
    assert_int_equal(first, 0);
    list[1] = &third;
    chain.n_authorities = 2;
    assert_false(auth_file_find(file, &chain, &first));
    release(&second);
    release(&third);
    auth_file_free(file);
}

static void a_proof_holds_for_one_connection(void **state)
{
    struct auth_file *file = open_file(auth_path(master));
    uint8_t hash[AUTH_SHA256_BYTES];
    Gfs__CaProof proof;
    assert_true(auth_file_prove(file, master, &proof));
    assert_true(auth_ca_examine(&authority, &proof, "node", hash, NULL));
    assert_false(auth_ca_examine(&authority, &proof, "other", hash, NULL));
    auth_file_free(file);
}

static void a_slow_process_does_not_undo_a_renewal(void **state)
{
    const char *path = issue(AUTH_ROLE_USER, "cat", "");
    struct auth_file *slow = open_file(path), *quick = open_file(path);
    ProtobufCBinaryData certificate = certify(slow, "cat", &authority);
    ProtobufCBinaryData revocations = auth_ca_revocations(master, &authority, NULL, 0);
    Gfs__CaRenewal renewal = GFS__CA_RENEWAL__INIT;
    const Gfs__CaGrant grant = {.certificates = &certificate,
                                .authorities = &authority.certificate,
                                .n_authorities = 1,
                                .revocations = &revocations,
                                .n_revocations = 1,
                                .renewal = &renewal,
                                .masters_key = {AUTH_MASTERS_KEY_BYTES, certificate.data}};
    renewal.issuer = &authority;
    renewal.version = 2;
    assert_int_equal(auth_file_store(quick, &grant, 0, detail), GFS_OK);
    renewal.version = 1;
    assert_int_equal(auth_file_store(slow, &grant, 0, detail), GFS_ERR_BUSY);
    struct auth_pem pem;
    assert_int_equal(auth_pem_read(path, &pem, detail), GFS_OK);
    assert_int_equal(pem.renewal->version, 2);
    assert_null(pem.renewal->issuer); /* only the master of a machine gets these two */
    assert_null(pem.masters_key);
    auth_pem_release(&pem);
    free(certificate.data);
    free(revocations.data);
    auth_file_free(slow);
    auth_file_free(quick);
}

static void only_a_list_of_its_ca_tells_a_master_that_it_is_revoked(void **state)
{
    struct auth *old = load(issue(AUTH_ROLE_MASTER, "old", ""));
    struct auth_loaded *loaded = auth_get_loaded(old);
    struct auth_issued issued;
    Gfs__CaAuthority untrusted;
    Gfs__CaSubject subject = GFS__CA_SUBJECT__INIT;
    Gfs__CaCredential record = GFS__CA_CREDENTIAL__INIT, *list = &record;
    assert_true(auth_issued_of(SSL_CTX_get0_certificate(loaded->context), &issued));
    assert_true(auth_ca_make_successor(master, &authority, &untrusted));
    record.subject = &subject;
    record.serial = issued.serial;
    record.revoked_s = time(NULL);
    loaded->schedule.version = 1;
    const ProtobufCBinaryData proofs[] = {auth_ca_revocations(master, &untrusted, &list, 1),
                                          auth_ca_revocations(master, &authority, NULL, 0),
                                          auth_cert_encode(
                                              SSL_CTX_get0_certificate(loaded->context)),
                                          auth_ca_revocations(master, &authority, &list, 1)};
    for (size_t i = 0; i < 4; i++) {
        assert_true(proofs[i].len > 0);
        auth_revoked_learn(loaded, proofs[i]);
        assert_int_equal(auth_is_revoked(old), i == 3);
        free(proofs[i].data);
    }
    release(&untrusted);
    auth_loaded_unref(loaded);
    auth_free(old);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_update_needs_the_same_key_and_subject_and_a_trusted_signer),
        cmocka_unit_test(a_peer_that_lags_does_not_hide_a_newer_version),
        cmocka_unit_test(a_pause_ends_when_the_clock_is_set_back),
        cmocka_unit_test(each_authority_must_endorse_the_next),
        cmocka_unit_test(a_proof_holds_for_one_connection),
        cmocka_unit_test(a_slow_process_does_not_undo_a_renewal),
        cmocka_unit_test(only_a_list_of_its_ca_tells_a_master_that_it_is_revoked),
    };
    return cmocka_run_group_tests(tests, begin, end);
}
