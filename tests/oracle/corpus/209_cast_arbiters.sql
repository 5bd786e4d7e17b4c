-- ON CONFLICT names a partial index by a parameter under a cast.
create table contacts (name varchar(20), kind varchar(10), calls int default 1);
create unique index on contacts (name) where kind = 'main';
prepare called (varchar) as insert into contacts (name, kind) values ('ada', 'main') on conflict (name) where kind = $1::varchar do update set calls = contacts.calls + 1;
execute called('main');
execute called('main');
execute called('other');
select * from contacts;
