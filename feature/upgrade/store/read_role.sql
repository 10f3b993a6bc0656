-- ReadRole: whether this role may migrate, and which roles that write segments lack default privileges. Catalog only.
select current_user::text, pg_get_userbyid(c.relowner)::text,
       pg_has_role(c.relowner, 'usage') and has_schema_privilege(c.relnamespace, 'create'),
       array(
         select pg_get_userbyid(a.grantee)::text from aclexplode(c.relacl) a
         where a.privilege_type = 'INSERT' and a.grantee not in (0, c.relowner)
           and not pg_has_role(a.grantee, c.relowner, 'usage')
           and (select count(distinct g.privilege_type) from pg_default_acl d, aclexplode(d.defaclacl) g
                where d.defaclrole = c.relowner and d.defaclnamespace in (0, c.relnamespace) and d.defaclobjtype = 'r'
                  and g.privilege_type in ('SELECT', 'INSERT', 'UPDATE', 'DELETE')
                  and case when g.grantee = 0 then true else pg_has_role(a.grantee, g.grantee, 'usage') end) < 4
         order by 1)
from pg_class c where c.oid = 'waggle.segment'::regclass
