/* The decisions of the cluster's CA, and the text of a token. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/enrolment/enrolment.h"
#include "master/cluster/ca/ca.h"

#define LIFETIME_S 100000
#define MACHINES   6U

static struct ca ca;
static struct changes journal;
static char detail[AUTH_DETAIL_BYTES];
static struct ca_step step;
static struct ca_applicant applicants[AUTH_ENROL_MAX];

static Gfs__CaAuthority authority_of(uint8_t *generation)
{
    Gfs__CaAuthority authority = GFS__CA_AUTHORITY__INIT;
    authority.certificate = authority.encrypted_key = (ProtobufCBinaryData){1, generation};
    return authority;
}

static int begin(void **state)
{
    const Gfs__CaAuthority first = authority_of(&(uint8_t){0});
    changes_init(&journal);
    step = (struct ca_step){
        .ca = &ca, .now_s = 1000000, .grace_s = LIFETIME_S, .changes = &journal, .detail = detail};
    assert_int_equal(ca_import(&step, &first, NULL, 0), GFS_OK);
    assert_int_equal(ca_configure(&step, LIFETIME_S, ""), GFS_OK);
    return 0;
}

static int end(void **state)
{
    ca_release(&ca);
    changes_release(&journal);
    return 0;
}

static void restart(void)
{
    struct change change;
    ca_release(&ca);
    for (size_t at = 0; changes_next(&journal, &at, &change);) {
        assert_int_equal(ca_load(&ca, &change), GFS_OK);
    }
}

static enum gfs_err create(unsigned number, enum auth_role role, uint32_t uses, uint32_t masters)
{
    uint8_t hash[AUTH_SHA256_BYTES] = {(uint8_t)number, (uint8_t)(number >> 8)};
    Gfs__CaTokenRequest request = {.secret_hash = {sizeof(hash), hash},
                                   .valid_s = LIFETIME_S,
                                   .uses_max = uses,
                                   .masters_max = masters};
    request.subject = auth_subject_to_wire(&(struct auth_subject){.role = role, .name = "ann"});
    enum gfs_err err = ca_token_create(&step, &request);
    free(request.subject);
    return err;
}

/* roles: their first letters. A key is its machine's number and its role. */
static enum gfs_err enrol(uint8_t token, uint8_t machine, const char *name, const char *roles)
{
    static const char letters[] = "ugcm";
    static unsigned serial;
    uint32_t changes_before = journal.count;
    for (size_t i = 0; roles[i] != '\0'; i++) {
        struct auth_subject subject = {.role =
                                           (enum auth_role)(strchr(letters, roles[i]) - letters),
                                       .groups = AUTH_GROUP_ADMIN};
        snprintf(subject.name, sizeof(subject.name), "%s", name);
        applicants[i] = (struct ca_applicant){.key_hash = {machine, (uint8_t)roles[i]},
                                              .subject = auth_subject_to_wire(&subject)};
        snprintf(applicants[i].serial, sizeof(applicants[i].serial), "%08x", ++serial);
    }
    enum gfs_err err =
        ca_enrol(&step, (uint8_t[AUTH_SHA256_BYTES]){token}, applicants, strlen(roles));
    for (size_t i = 0; roles[i] != '\0'; i++) {
        free(applicants[i].subject);
        assert_true(applicants[i].granted == NULL || !applicants[i].granted->subject->groups[0]);
    }
    assert_true(err == GFS_OK || journal.count == changes_before);
    return err;
}

static enum gfs_err renew(uint8_t machine, char role, uint64_t version)
{
    const Gfs__CaCredential *granted = NULL;
    const uint8_t key_hash[AUTH_SHA256_BYTES] = {machine, (uint8_t)role};
    return ca_renew(&step, key_hash, version, false, &granted);
}

static void rotate(bool force)
{
    uint8_t generation = ca_signer(&ca)->certificate.data[0] + 1;
    const Gfs__CaAuthority next = authority_of(&generation);
    assert_int_equal(ca_rotate(&step, &next, force), GFS_OK);
}

static void advance(void)
{
    step.uptime_ms += CA_QUIET_MS;
    assert_int_equal(ca_advance(&step), GFS_OK);
}

static void one_use_is_one_machine(void **state)
{
    assert_int_equal(create(1, AUTH_ROLE_MASTER, 2, 1), GFS_OK);
    assert_int_equal(enrol(9, 1, "a", "mc"), GFS_ERR_ACCESS);
    assert_int_equal(enrol(1, 1, "a", "u"), GFS_ERR_ACCESS);
    assert_int_equal(enrol(1, 1, "a", "cc"), GFS_ERR_INVAL);
    assert_int_equal(enrol(1, 1, "a", "mc"), GFS_OK);
    assert_non_null(applicants[0].granted);
    assert_int_equal(enrol(1, 2, "b", "m"), GFS_ERR_ACCESS);
    assert_int_equal(enrol(1, 2, "b", "mc"), GFS_OK);
    assert_null(applicants[0].granted);
    assert_int_equal(enrol(1, 2, "other", "cg"), GFS_ERR_INVAL);
    assert_int_equal(enrol(1, 2, "b", "cg"), GFS_OK);
    assert_int_equal(enrol(1, 3, "c", "c"), GFS_ERR_ACCESS);
    step.now_s += LIFETIME_S;
    assert_int_equal(enrol(1, 2, "b", "mcg"), GFS_OK);
    assert_int_equal(enrol(1, 1, "a", "mcg"), GFS_ERR_ACCESS);
}

static void a_lapsed_credential_needs_a_token_and_keeps_its_name(void **state)
{
    assert_int_equal(create(1, AUTH_ROLE_MASTER, 0, 0), GFS_OK);
    assert_int_equal(enrol(1, 1, "a", "mc"), GFS_OK);
    step.now_s += 2 * LIFETIME_S + 1;
    assert_int_equal(renew(1, 'm', 0), GFS_OK);
    assert_int_equal(renew(1, 'c', 0), GFS_ERR_ACCESS);
    assert_int_equal(enrol(1, 1, "a", "c"), GFS_ERR_ACCESS);
    assert_int_equal(create(2, AUTH_ROLE_CHUNKSERVER, 0, 0), GFS_OK);
    assert_int_equal(enrol(2, 2, "a", "c"), GFS_ERR_EXISTS);
    assert_int_equal(enrol(2, 1, "a", "c"), GFS_OK);
    assert_int_equal(renew(1, 'c', 0), GFS_OK);
}

static void only_dead_tokens_make_room(void **state)
{
    for (unsigned i = 0; i < 1000; i++) {
        assert_int_equal(create(i, AUTH_ROLE_USER, 1, 0), GFS_OK);
    }
    assert_int_equal(create(1000, AUTH_ROLE_USER, 1, 0), GFS_ERR_TOO_LARGE);
    assert_int_equal(ca_token_revoke(&step, "070000000000"), GFS_OK);
    assert_int_equal(create(1000, AUTH_ROLE_USER, 1, 0), GFS_OK);
    assert_null(ca_find(&ca, CA_TOKENS, "070000000000"));
}

static void a_forced_rotation_needs_most_masters(void **state)
{
    assert_int_equal(create(1, AUTH_ROLE_MASTER, 0, 0), GFS_OK);
    for (uint8_t i = 0; i < 3; i++) {
        assert_int_equal(enrol(1, i, (char[]){(char)('a' + i), 0}, "mc"), GFS_OK);
    }
    for (unsigned i = 0; i < 4 * AUTH_CHAIN_MAX; i++) {
        rotate(true);
        Gfs__CaPhase phase = ca_state(&ca)->phase;
        for (uint8_t master = 0; master < 2; master++) {
            assert_int_equal(ca_state(&ca)->phase, phase);
            assert_int_equal(renew(master, 'm', ca_state(&ca)->version), GFS_OK);
            advance();
        }
        assert_int_not_equal(ca_state(&ca)->phase, phase);
    }
    for (size_t i = 0; i < AUTH_CHAIN_MAX; i++) {
        assert_int_equal(ca_state(&ca)->authorities[i]->encrypted_key.len, i == AUTH_CHAIN_MAX - 1);
    }
}

/* ---- random histories: machine 0 is the master, and machines 1 and 5 want the same name ---- */

struct model {
    struct machine {
        bool is_known, is_revoked;
        uint64_t version; /* of its file; 0: it has none */
        uint8_t signer, oldest, newest;
    } machines[MACHINES];
    unsigned uses_left;
};

static const char *const NAMES[MACHINES] = {"m", "twin", "b", "c", "d", "twin"};

static void contact(struct model *model, uint8_t number, bool loses_reply)
{
    struct machine *machine = &model->machines[number];
    const struct machine *twin = &model->machines[number % 4 == 1 ? 6 - number : number];
    const char *role = number == 0 ? "m" : "c";
    enum gfs_err expected = GFS_OK;
    if (machine->is_revoked || (!machine->is_known && model->uses_left == 0)) {
        expected = GFS_ERR_ACCESS;
    } else if (!machine->is_known && twin->is_known && !twin->is_revoked) {
        expected = GFS_ERR_EXISTS;
    }
    assert_int_equal(machine->version == 0 ? enrol(1, number, NAMES[number], role)
                                           : renew(number, role[0], machine->version),
                     expected);
    if (expected != GFS_OK) {
        return;
    }
    model->uses_left -= !machine->is_known;
    machine->is_known = true;
    if (!loses_reply) {
        const Gfs__CaState *state = ca_state(&ca);
        machine->version = state->version;
        machine->signer = ca_signer(&ca)->certificate.data[0];
        machine->oldest = state->authorities[ca_first_trusted(&ca)]->certificate.data[0];
        machine->newest = state->authorities[state->n_authorities - 1]->certificate.data[0];
    }
}

static void check_trust(const struct model *model)
{
    for (const struct machine *a = model->machines; a < model->machines + MACHINES; a++) {
        for (const struct machine *b = model->machines; b < model->machines + MACHINES; b++) {
            if (a->version != 0 && b->version != 0 && !a->is_revoked && !b->is_revoked) {
                assert_in_range(a->signer, b->oldest, b->newest);
            }
        }
    }
}

static void machines_always_trust_each_other(void **state)
{
    for (unsigned seed = 1; seed <= 200; seed++) {
        unsigned draws = seed;
        struct model model = {.uses_left = 3 + seed % 4};
        begin(NULL);
        assert_int_equal(create(1, AUTH_ROLE_MASTER, model.uses_left, 0), GFS_OK);
        contact(&model, 0, false);
        for (unsigned turn = 0; turn < 800; turn++) {
            uint8_t number = (uint8_t)(rand_r(&draws) % MACHINES);
            struct machine *machine = &model.machines[number];
            int choice = rand_r(&draws) % 200;
            if (choice == 0 && number > 0 && machine->is_known && !machine->is_revoked) {
                assert_int_equal(ca_revoke(&step, NAMES[number], "m"), GFS_OK);
                machine->is_revoked = true;
            } else if (choice < 4) {
                restart();
            } else if (choice < 16) {
                rotate(false);
            } else if (choice < 60) {
                step.now_s += choice - 38; /* the clock also goes back */
                advance();
            } else {
                contact(&model, number, choice < 90);
            }
            check_trust(&model);
        }
        assert_true(model.machines[0].oldest > 0);
        end(NULL);
    }
}

static void a_damaged_token_is_noticed(void **state)
{
    struct join_token token = {AUTH_ROLE_GATEWAY, {1, 255}, {2, 254}, "[::1]:7400,node"}, parsed;
    char text[JOIN_TOKEN_TEXT_BYTES];
    for (unsigned length = 0; length < 3; length++) {
        token.masters[strlen(token.masters)] = 'x';
        join_token_format(&token, text);
        assert_null(join_token_parse(text, &parsed));
        assert_memory_equal(&token, &parsed, sizeof(token));
        for (size_t i = 0; text[i + 1] != '\0'; i++) {
            char right = text[i];
            text[i] = right == 'A' ? 'B' : 'A';
            assert_non_null(join_token_parse(text, &parsed));
            text[i] = '\0';
            assert_non_null(join_token_parse(text, &parsed));
            text[i] = right;
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(one_use_is_one_machine, begin, end),
        cmocka_unit_test_setup_teardown(a_lapsed_credential_needs_a_token_and_keeps_its_name, begin,
                                        end),
        cmocka_unit_test_setup_teardown(only_dead_tokens_make_room, begin, end),
        cmocka_unit_test_setup_teardown(a_forced_rotation_needs_most_masters, begin, end),
        cmocka_unit_test(machines_always_trust_each_other),
        cmocka_unit_test(a_damaged_token_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
